/** Runs the deploy script of `docs/production.md`, with a stand-in for systemd. */
import { ok } from "node:assert";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { ROOT } from "../../../deploy/packages/places.ts";
import { shell } from "./machine.ts";

const STAND_INS = `chown() { :; }
systemctl() {
  node -e 'fetch(process.argv[1]).then((it) => process.exit(it.ok ? 0 : 1))' \\
    "http://127.0.0.1:4001/$1/$2"
}`;

/** @param systemctl carries out `restart` or `stop` for the app at a port */
export async function runDeployScript(
  build: string,
  systemctl: (verb: string, port: number) => Promise<void>,
): Promise<void> {
  const page = readFileSync(join(ROOT, "docs", "production.md"), "utf8");
  const [, script] = /^#!\/bin\/sh -eu\n(.*?)^END$/ms.exec(page) ?? [];
  ok(script, "The page has no deploy script");
  await using systemd = createServer((request, response) => {
    const [, verb = "", , port] = (request.url ?? "").split(/[/@]/);
    systemctl(verb, Number(port)).then(
      () => response.end(),
      (error: unknown) => {
        console.error(error);
        response.writeHead(500).end();
      },
    );
  });
  await once(systemd.listen(4_001, "127.0.0.1"), "listening");
  await shell(`set -eu -- ${build}\n${STAND_INS}\n${script.replaceAll("/srv/shop", "..")}`);
}
