/** The apps in `apps/` as real processes, and a reverse proxy for them. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { delimiter, join } from "node:path";
import process from "node:process";
import { pipeline } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { listeningAddresses } from "#fixtures/closed-service";
import { findFreePorts } from "#fixtures/free-ports";

const ROOT = join(import.meta.dirname, "../../..");
const APPS = join(import.meta.dirname, "apps");
const python = (words: string) => [
  join(ROOT, ".build/python/tools/bin/python"),
  "-m",
  ...words.split(" "),
];
export const COMMANDS = {
  Express: [process.execPath, join(APPS, "app.js"), "Express", "PORT"],
  Hono: [process.execPath, join(APPS, "app.js"), "Hono", "PORT"],
  FastAPI: python("uvicorn fastapi_app:app --port PORT"),
  DjangoRunserver: python("django runserver --noreload PORT"),
  DjangoGunicorn: python(
    "gunicorn django.core.wsgi:get_wsgi_application() --threads 4 -b 127.0.0.1:PORT",
  ),
  DjangoUvicorn: python("uvicorn --factory django.core.asgi:get_asgi_application --port PORT"),
};
export type AppName = keyof typeof COMMANDS;

export async function post(url: string, body?: unknown) {
  const headers = { "content-type": "application/json", accept: "application/json" };
  const content = body === undefined ? {} : { headers, body: JSON.stringify(body) };
  const response = await fetch(url, { method: "POST", ...content });
  const text = await response.text();
  if (!response.ok) throw new Error(`${response.status} ${text}`);
  return JSON.parse(text);
}

export async function startApp(name: AppName, folder: string, variables: object) {
  const [port = 0] = await findFreePorts(1);
  const [program = "", ...words] = COMMANDS[name].map((word) => word.replace(/PORT$/, `${port}`));
  const env = {
    SERVICE: name,
    HOME: folder,
    DJANGO_SETTINGS_MODULE: "settings",
    PYTHONPATH: [APPS, join(ROOT, "src/libraries/python")].join(delimiter),
    PYTHONPYCACHEPREFIX: join(ROOT, ".build/python/compiled"),
    ...variables,
  };
  const child = spawn(program, words, { env, cwd: folder, detached: true });
  // Gunicorn has a child of its own, so this ends the group.
  const kill = () => {
    process.off("exit", kill);
    if (child.pid && child.exitCode === null && !child.signalCode)
      process.kill(-child.pid, "SIGKILL");
  };
  process.on("exit", kill);
  const app = { url: `http://127.0.0.1:${port}`, child, output: "", [Symbol.dispose]: kill };
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk) => {
      app.output += chunk;
    });
  }
  while (listeningAddresses(port).length === 0) {
    if (child.exitCode !== null) throw new Error(app.output);
    await sleep(100);
  }
  return app;
}

/** It removes the prefix `/shop`, and stops sending a request once it is answered. */
export async function startProxy(target: string) {
  const server = createServer((incoming, outgoing) => {
    const headers = { ...incoming.headers, "x-forwarded-proto": "https" };
    const url = target + incoming.url?.replace("/shop", "");
    const upstream = request(url, { method: incoming.method, headers }, (response) => {
      if (!incoming.complete) upstream.destroy();
      pipeline(response, outgoing.writeHead(response.statusCode ?? 0, response.headers), () => {});
    });
    incoming.pipe(upstream).on("error", () => outgoing.destroy());
    outgoing.on("close", () => upstream.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  return {
    url: `http://127.0.0.1:${port}/shop`,
    server,
    [Symbol.dispose]: () => void server.close(),
  };
}
