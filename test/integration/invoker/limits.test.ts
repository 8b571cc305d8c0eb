// Method: one encrypted node runs handlers of the official SDK under limits. The handlers keep a
// ledger, and stay in their steps until a test opens their gate.
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttp1Server } from "node:http";
import { createServer } from "node:http2";
import type { AddressInfo, Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { NodeProcess } from "#fixtures/node-process";
import { STET } from "#fixtures/stet-process";
import {
  awakeables,
  countOf,
  gate,
  OLD_SERVICES,
  type Plan,
  PROXIED_SERVICES,
  pricedServices,
  type Question,
  SERVICES,
  SLOW_SERVICES,
} from "./limited-services.ts";

const folder = mkdtempSync(join(tmpdir(), "limits-"));
const servers: Server[] = [];
let node: NodeProcess;

async function admin<T>(method: string, path: string, value?: unknown): Promise<T> {
  const body = value === undefined ? null : JSON.stringify(value);
  const headers = { accept: "application/json", "content-type": "application/json" };
  const response = await fetch(`${node.admin}${path}`, { method, headers, body });
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  return (await response.json()) as T;
}

const sql = async (query: string) =>
  (await admin<{ rows: Record<string, unknown>[] }>("POST", "/query", { query })).rows;

function post(path: string, input: Plan | Question | string = {}): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return fetch(`${node.ingress}/${path}`, { method: "POST", headers, body: JSON.stringify(input) });
}

async function send(path: string, input?: Plan | Question): Promise<string> {
  const response = await post(path, input);
  expect(response.status).toBe(202);
  return ((await response.json()) as { invocationId: string }).invocationId;
}

const sendMany = (count: number, path: string, input?: Plan) =>
  Promise.all(Array.from({ length: count }, () => send(path, input)));

const whenCounted = (name: string, count: number) =>
  eventually(() => expect(countOf(name)).toBe(count));

const handlerOf = (services: restate.EndpointOptions["services"]) =>
  restate.createEndpointHandler({ services, logger() {} });

async function listen(server: Server): Promise<string> {
  servers.push(server);
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function register(server: Server, more = {}) {
  const body = { uri: await listen(server), ...more };
  return admin<{ max_protocol_version: number }>("POST", "/deployments", body);
}

/** Its manifest offers nothing beyond protocol 6. */
function oldDeployment(): Server {
  const handler = handlerOf(OLD_SERVICES);
  return createServer((request, response) => {
    const write = response.write.bind(response) as (text: string, done: () => void) => boolean;
    const lower = (bytes: Uint8Array, done: () => void) =>
      write(`${Buffer.from(bytes)}`.replace(/("maxProtocolVersion":)\d+/, "$16"), done);
    if (request.url === "/discover") Object.assign(response, { write: lower });
    handler(request, response);
  });
}

beforeAll(async () => {
  const key = join(folder, "master.key");
  writeFileSync(key, randomBytes(32).toString("base64"));
  node = await NodeProcess.start({ settings: { ENCRYPTION__MASTER_KEY_FILE: key } });
  const rules = [
    { pattern: "slots/*", concurrency: 1 },
    { pattern: "slots/spent", concurrency: 1, budgets: ["1/1mo"] },
    { pattern: "database", concurrency: 2 },
    { pattern: "tenant", concurrency: 1 },
    { pattern: "model/*", back_off_on: ["429"] },
  ];
  await admin("PUT", "/stet/rule-sets/test", { rules });
  await register(createServer(handlerOf(SERVICES)));
  expect((await register(oldDeployment())).max_protocol_version).toBe(6);
});

afterAll(async () => {
  await node?.dispose();
  for (const server of servers) server.close();
  rmSync(folder, { recursive: true });
});

describe.concurrent("a provider that answers 429", () => {
  const inAnHour = new Date(Date.now() + 3_600_000).toUTCString();
  const ofAiSdk = { statusCode: 429, responseHeaders: { "retry-after": "3600" } };

  test.each([
    ["seconds", "ask", 5, ofAiSdk],
    ["date", "ask", 5, { status: 429, headers: { "retry-after": inAnHour } }],
    ["milliseconds", "ask", 5, { status: 429, headers: { "retry-after-ms": "3600000" } }],
    ["permit", "askWithPermit", 5, ofAiSdk],
    ["last-attempt", "ask", 1, ofAiSdk],
  ])(
    "keeps its call away as asked, and all others for a while: %s",
    async (limit, handler, attempts, error) => {
      const path = `Model/${handler}/send`;
      const first = await send(path, { limit, error, attempts });
      const isAsked = `(next_retry_at > now() + interval '30 minutes' OR status = 'completed')`;
      const query = `SELECT status FROM sys_invocation WHERE id = '${first}' AND ${isAsked}`;
      const status = attempts === 1 ? "completed" : "backing-off";
      await eventually(async () => expect(await sql(query)).toEqual([{ status }]));

      const closed = `SELECT back_off_since AS since, back_off_until AS until FROM sys_limit_levels`;
      await eventually(async () => {
        const [{ since, until } = {}] = await sql(`${closed} WHERE level = 'model/${limit}'`);
        expect(Date.parse(`${until}`) - Date.parse(`${since}`)).toBe(5_000);
      });
      expect(countOf(`request to ${limit}`)).toBe(1);
    },
  );
});

describe.concurrent("a holder of a slot", () => {
  const child = (limit: string): Plan => ({ call: "Limited/follow", next: { limit } });
  const finishes = async (path: string, plan: Plan) =>
    expect((await post(path, plan)).status).toBe(200);

  test("keeps it while it awaits another service or sleeps", async () => {
    const note = "in the database";
    const awaitsOther = { note, call: "Plain/follow", next: { gate: "other service" } };
    await sendMany(10, "restate/scope/database/send/Plain/follow", awaitsOther);
    await sendMany(2, "Limited/follow/send", { limit: "sleep", note: "sleeps", sleeps: true });
    await sendMany(2, "Old/follow/send", { ...awaitsOther, limit: "old-keeps", note: "old" });
    const awaitsBusy = { call: "Limited/follow", next: { limit: "busy", gate: "other service" } };
    await sendMany(2, "Limited/follow/send", { limit: "busy", gate: "other service" });
    await sendMany(2, "Limited/follow/send", { limit: "patient", note: "patient", ...awaitsBusy });
    await eventually(() => expect(countOf("old") * countOf("sleeps") * countOf(note)).not.toBe(0));

    // Stet needs longest to see that such a handler waits, so it has looked at the others by then.
    await finishes("Old/follow", { limit: "old", ...child("old") });

    expect([note, "sleeps", "old", "patient"].map(countOf)).toEqual([2, 1, 1, 1]);
    gate("other service").resolve();
    await whenCounted(note, 10);
  });

  test.each<[string, (limit: string) => Plan]>([
    ["child", child],
    ["grandchild", (limit) => ({ call: "Plain/follow", next: child(limit) })],
    ["attach", (limit) => ({ attach: "Limited/follow", next: { limit } })],
    ["debounce", (limit) => ({ call: "Debounced/follow", next: { limit } })],
    ["permit", (limit) => ({ permit: `slots/${limit}` })],
    ["permit-of-child", (limit) => ({ call: "Plain/follow", next: { permit: `slots/${limit}` } })],
  ])("gives it up if what it awaits needs it: %s", async (limit, planOf) => {
    await finishes("Limited/follow", { limit, ...planOf(limit) });
  });

  test.each([
    ["key", "Keyed/k/follow/send", { call: "Keyed/follow", key: "k" }],
    ["singleton", "Single/follow/send", { call: "Single/follow" }],
  ])("gives it up if the call ahead of its child needs it: %s", async (limit, path, plan) => {
    await send(path, { note: `${limit} is taken`, gate: limit, ...child(limit) });
    await whenCounted(`${limit} is taken`, 1);
    const parent = finishes("Limited/follow", { limit, note: `${limit} is awaited`, ...plan });
    await whenCounted(`${limit} is awaited`, 1);

    gate(limit).resolve();

    await parent;
  });

  test("gives it up if two holders each await a child under the other's limit", async () => {
    const parent = (limit: string, other: string) =>
      finishes("Limited/follow", { limit, note: "crossed", gate: "crossed", ...child(other) });
    const parents = Promise.all([parent("left", "right"), parent("right", "left")]);
    await whenCounted("crossed", 2);

    gate("crossed").resolve();

    await parents;
  });

  test("gives it up if its child stands in its scope behind calls that need it", async () => {
    const limit = "behind";
    const plan = { limit, note: "parent", gate: limit, ...child(limit), scope: "tenant" };
    const parent = finishes("Limited/follow", plan);
    await whenCounted("parent", 1);
    await sendMany(2, "restate/scope/tenant/send/Limited/follow", { limit });

    gate(limit).resolve();

    await parent;
  });

  test("gives it to any other call while its child waits for a budget", async () => {
    await finishes("Limited/follow", { limit: "spent" });
    await send("Limited/follow/send", { limit: "shared", note: "poor", ...child("spent") });
    await whenCounted("poor", 1);

    await finishes("Limited/follow", { limit: "shared" });
  });

  test("gives it to any other call while it awaits a permit", async () => {
    await send("Plain/follow/send", {
      permit: "slots/taken",
      call: "Plain/follow",
      next: { note: "permit is taken", sleeps: true },
    });
    await whenCounted("permit is taken", 1);
    await send("Limited/follow/send", { limit: "lent", note: "asks", permit: "slots/taken" });
    await whenCounted("asks", 1);

    await finishes("Limited/follow", { limit: "lent" });
  });

  test("gives it to its child also if it began before its scope had a rule", async () => {
    const plan = { note: "early", gate: "rule", call: "Plain/follow", scope: "late" };
    const parent = finishes("restate/scope/late/call/Plain/follow", plan);
    await whenCounted("early", 1);
    await admin("PUT", "/stet/rule-sets/late", { rules: [{ pattern: "late", concurrency: 1 }] });

    gate("rule").resolve();

    await parent;
  });
});

describe.concurrent("over HTTP/1.1", () => {
  test("a rate goes on while the handlers send nothing", async () => {
    await register(createHttp1Server(handlerOf(SLOW_SERVICES)), { use_http_11: true });

    await sendMany(120, "Slow/work/send");

    await whenCounted("Slow", 120);
    gate("Slow").resolve();
  });

  test("a call makes its retries while a proxy fails for another service", async () => {
    const handler = handlerOf(PROXIED_SERVICES);
    let flakyCount = 0;
    const proxy = createHttp1Server((request, response) => {
      const { url = "" } = request;
      const isDown = url.includes("/Down/") || url === "/health";
      const fails = isDown || (url.includes("/Flaky/") && ++flakyCount <= 2);
      if (fails) request.resume().on("end", () => response.writeHead(503).end());
      else handler(request, response);
    });
    await register(proxy, { use_http_11: true });
    await sendMany(300, "Down/work/send");
    await eventually(async () => {
      const skips = "target LIKE 'Down/%' AND next_retry_at > now() + interval '5 seconds'";
      const query = `SELECT count(*) AS n FROM sys_invocation WHERE ${skips}`;
      // Stet has begun to skip the retries of the other service.
      expect((await sql(query))[0]?.["n"]).toBeGreaterThan(100);
    });

    const id = await send("Flaky/work/send");

    await whenCounted("Flaky", 1);
    const attempts = await sql(`SELECT retry_count FROM sys_invocation WHERE id = '${id}'`);
    expect(attempts).toEqual([{ retry_count: 3 }]);
    gate("Flaky").resolve();
  });
});

test("a change of a cost, priority or limit says how many calls it misses", async () => {
  const stet = async (...words: string[]) => {
    const env = { ...process.env, RESTATE_ADMIN_URL: node.admin };
    const { stdout, stderr } = await promisify(execFile)(STET, [...words, "--yes"], { env });
    return stdout + stderr;
  };
  const missedBy = async (change: object) =>
    (await admin<{ missed_calls?: object }>("PATCH", "/services/Priced", change)).missed_calls;
  await register(createServer(handlerOf(pricedServices("tokens=1"))));
  await post("Priced/follow");
  expect(await missedBy({ priority: "1" })).toBeUndefined();
  await sendMany(2, "Priced/follow/send", { sleeps: true });
  await send("Priced/follow/send?delay=1d");

  expect(await stet("services", "config", "patch", "Priced", "--priority", "2")).toContain(
    "3 unfinished calls of Priced keep their earlier stet.priority\n",
  );
  expect(await missedBy({ limit: "first" })).toBeUndefined();
  expect(await missedBy({ limit: "second" })).toEqual({ metadata: ["stet.limit"], count: 3 });
  const next = await listen(createServer(handlerOf(pricedServices("tokens=2"))));
  expect(await stet("deployments", "register", next)).toContain(
    "3 unfinished calls of Priced keep their earlier stet.limit, stet.cost, and stet.priority\n",
  );
});

test("a graceful stop does not charge the rate again for a handler that waits", async () => {
  const id = await send("Approval/wait/send");
  await eventually(async () => {
    const view = await admin("GET", `/stet/invocations/${id}`);
    expect(JSON.stringify(view)).toContain('"kind":"awakeable"');
  });

  await node.end();
  node.spawn();
  await node.whenReady();
  await post(`restate/awakeables/${awakeables[0]}/resolve`, "approved");

  expect(await (await fetch(`${node.ingress}/restate/invocation/${id}/attach`)).json()).toBe(
    "approved",
  );
});
