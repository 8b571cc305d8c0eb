// An app with Sentry's real SDK, which reports to a mock. Needs `make build mount-apps`.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import process from "node:process";
import { buffer } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import { afterAll, beforeAll, expect, test } from "vitest";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { StetProcess } from "#fixtures/stet-process";
import { register } from "../jobs/ways-to-serve.ts";

interface SentryEvent {
  readonly level: string;
  readonly tags?: { readonly invocation?: string };
}

const events: SentryEvent[] = [];
const sentry = createServer(async (request, response) => {
  // The app may be killed in the middle of a request.
  const bytes = await buffer(request).catch(() => undefined);
  const text = bytes && (request.headers["content-encoding"] ? gunzipSync(bytes) : bytes);
  for (const line of text?.toString().trim().split("\n") ?? []) events.push(JSON.parse(line));
  response.end("{}");
});
let node: NodeProcess;
let app: StetProcess;
let port: number | undefined;

async function startApp(): Promise<void> {
  const SENTRY_DSN = `http://key@127.0.0.1:${(sentry.address() as AddressInfo).port}/1`;
  const environment = { SENTRY_DSN, STET_DEV: "1", no_proxy: "127.0.0.1" };
  const command = [process.execPath, join(import.meta.dirname, "apps/failing-app.js")];
  app = new StetProcess([`${port}`], { command, environment });
  await app.whenSaid("listens");
}

beforeAll(async () => {
  [port] = await findFreePorts(1);
  await once(sentry.listen(0, "127.0.0.1"), "listening");
  [node] = await Promise.all([NodeProcess.start(), startApp()]);
  await register(node, `http://127.0.0.1:${port}/api/stet`, true);
});

afterAll(async () => {
  await app?.end("SIGKILL");
  await node?.dispose();
  sentry.close().closeAllConnections();
});

async function send(handler: string): Promise<string> {
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: "7" };
  const response = await fetch(`${node.ingress}/Failing/${handler}/send`, request);
  return ((await response.json()) as { invocationId: string }).invocationId;
}

const journalOf = async (id: string) =>
  (await fetch(`${node.admin}/stet/invocations/${id}/journal`)).text();
const eventsOf = (id: string) =>
  events
    .filter(({ tags }) => tags?.invocation === id)
    .sort((a, b) => a.level.localeCompare(b.level));

test.each(["step", "code"])("Sentry gets each failure of a job's %s", async (handler) => {
  const id = await send(handler);

  const frames = expect.arrayContaining([expect.objectContaining({ function: "postWebhook" })]);
  const values = [
    { value: "refused" },
    { type: "RangeError", value: "no answer", stacktrace: { frames } },
  ];
  const event = { tags: { job: `Failing/${handler}` }, exception: { values } };
  await expect
    .poll(() => eventsOf(id))
    .toMatchObject(["error", "warning"].map((level) => ({ ...event, level })));
});

test("a crash in the last attempt is repeated once, and an outage uses no attempt", async () => {
  const crashing = await send("crash");
  await app.whenSaid("waits");
  await expect.poll(() => journalOf(crashing)).toContain("render");

  await app.end("SIGKILL");
  await startApp();
  await app.whenSaid("waits");
  // The node counts a lost run only if the response has begun, here with its first empty frame.
  await app.whenSaid("has answered");
  await app.end("SIGKILL");
  const waiting = await send("code");
  await expect.poll(() => journalOf(waiting)).toContain("RT0010");
  await startApp();

  await app.whenSaid('marked 7: The step "render" has used up its attempts');
  expect(app.output).not.toContain("waits");
  await expect
    .poll(() => eventsOf(waiting).map(({ level }) => level))
    .toEqual(["error", "warning"]);
});
