/** A real nginx in front of an app, with its default timeouts and buffers. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { StetProcess } from "#fixtures/stet-process";

/** The caller ends the process, and removes the parent folder. */
export function startNginx(parent: string, port: number, target: string): StetProcess {
  const folder = mkdtempSync(join(parent, "nginx-"));
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  const text = `daemon off; master_process off; pid nginx.pid;
    events {}
    http {
      access_log off;
      ${temporary.map((name) => `${name}_temp_path ${name};`).join(" ")}
      server { listen 127.0.0.1:${port}; location / { proxy_pass ${target}; } }
    }`;
  writeFileSync(join(folder, "nginx.conf"), text);
  const command = ["nginx", "-p", folder, "-c", "nginx.conf", "-e", "stderr"];
  const environment = { PATH: `${process.env["PATH"]}:/usr/sbin` };
  return new StetProcess([], { command, environment });
}
