// The metadata stet.scope with the real SDK, in a server that encrypts and replays every step.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { streamOf } from "#libraries/client/index";
import { TestServer } from "#libraries/testing/index";

type Context = restate.Context;
type Script = (context: Context) => Promise<unknown>;

const WAIT = { timeout: 50_000 };
const serde = restate.serde.json as restate.Serde<unknown>;
const json = { inputSerde: serde, outputSerde: serde };
const scopeOf = (context: Context) => context.request().scope ?? "none";

function counter(name: string, rule?: string) {
  async function add(context: restate.ObjectContext) {
    const count = ((await context.get<number>("count")) ?? 0) + 1;
    context.set("count", count);
    return `${scopeOf(context)} ${count}`;
  }
  return restate.object({ name, metadata: rule ? { "stet.scope": rule } : {}, handlers: { add } });
}
const order = restate.workflow({
  name: "Order",
  metadata: { "stet.scope": "inherit" },
  handlers: { run: async (context: restate.WorkflowContext) => context.promise("paid") },
});
let script: Script;
const caller = (name: string, metadata = {}) =>
  restate.service({ name, metadata, handlers: { run: (context: Context) => script(context) } });

const folder = mkdtempSync(join(tmpdir(), "stet-scopes-"));
let server: TestServer;
beforeAll(async () => {
  const key = join(folder, "master.key");
  writeFileSync(key, randomBytes(32).toString("base64"), { mode: 0o600 });
  server = await TestServer.start({
    services: [
      ...[counter("Plain"), counter("Heir", "inherit"), counter("Strict", "required")],
      ...[counter("Both", "inherit, required"), order],
      ...[caller("Late"), caller("Caller"), caller("Tenant", { "stet.scope": "inherit" })],
    ],
    logger: () => undefined,
    alwaysReplay: true,
    settings: { STET_ENCRYPTION__MASTER_KEY_FILE: key, STET_DEFAULT_NUM_PARTITIONS: "2" },
  });
});
afterAll(async () => {
  await server.stop();
  rmSync(folder, { recursive: true });
});

async function post(url: string, value?: unknown) {
  const headers = { "content-type": "application/json", accept: "application/json" };
  const body = value === undefined ? {} : { headers, body: JSON.stringify(value) };
  const answer = await fetch(url, { method: "POST", ...body });
  const text = await answer.text();
  return { status: answer.status, body: text === "" ? undefined : JSON.parse(text) };
}
const admin = (path: string, value: unknown) => post(`${server.adminAPIBaseUrl()}/${path}`, value);
const rowsOf = async (query: string) => (await admin("query", { query })).body.rows;

function restart(id: string, from: number): Promise<Response> {
  const path = `invocations/${id}/restart-as-new?from=${from}`;
  return fetch(`${server.adminAPIBaseUrl()}/${path}`, { method: "PATCH" });
}

async function play(scope: string | undefined, given: Script, path = "call/Caller/run") {
  script = given;
  const within = scope === undefined ? "" : `scope/${scope}/`;
  return (await post(`${server.baseUrl()}/restate/${within}${path}`)).body;
}

function add(service: string, key: string, more = {}): Script {
  const call = { service, key, method: "add", parameter: null, ...json, ...more };
  return (context) => context.genericCall(call).catch(({ code, message }) => `${code} ${message}`);
}

test("a call inherits its caller's scope only if the callee says so and it has none", async () => {
  expect([
    await play("acme", add("Plain", "a")),
    await play("beta", add("Plain", "a")),
    await play("acme", add("Heir", "a")),
    await play("beta", add("Heir", "a")),
    await play("beta", add("Heir", "a", { scope: "acme" })),
    await play(undefined, add("Heir", "a")),
    await play("acme", add("Both", "a", { limitKey: "user" })),
  ]).toEqual(["none 1", "none 2", "acme 1", "beta 1", "acme 2", "none 1", "acme 1"]);
});

test("an idempotency key counts within the inherited scope", async () => {
  const once = add("Heir", "b", { idempotencyKey: "once" });
  const answers = [await play("acme", once), await play("beta", once), await play("acme", once)];
  expect(answers).toEqual(["acme 1", "beta 1", "acme 1"]);
});

test("a handler's call without a required scope fails with the reason", async () => {
  const refusal = (service: string, advice: string) =>
    `400 ${service}/add: the service ${service} requires a scope (stet.scope), ${advice}`;
  expect([await play("acme", add("Strict", "c")), await play(undefined, add("Both", "c"))]).toEqual(
    [refusal("Strict", "so give the call one"), refusal("Both", "and the caller has none")],
  );
});

test("clients and operators need the scope, except to clear an object", async () => {
  const state = { object_key: "d", new_state: { count: "7" } };
  const schedule = { name: "d", call: "Strict/d/add", cron: "0 0 1 1 *" };
  const refused = [
    await post(`${server.baseUrl()}/Strict/d/add`),
    await post(`${server.baseUrl()}/Strict/d/add/send`),
    await admin("stet/invocations", { service: "Strict", key: "d", handler: "add" }),
    await admin("services/Strict/state", state),
    await admin("stet/schedules", schedule),
  ];
  const taken = [
    await admin("services/Strict/state?wait=1m", { ...state, scope: "acme" }),
    await admin("services/Strict/state?wait=1m", { ...state, new_state: {} }),
    await admin("stet/schedules", { ...schedule, scope: "acme" }),
  ];

  const message = expect.stringContaining("the service Strict requires a scope");
  expect(refused).toMatchObject(refused.map(() => ({ status: 400, body: { message } })));
  expect(taken.map(({ status }) => status)).toEqual([200, 200, 201]);
  expect(await play("acme", script, "call/Strict/d/add")).toBe("acme 8");
  expect(await rowsOf("SELECT scope FROM sys_schedule")).toEqual([{ scope: "acme" }]);
});

test("a workflow, its link and its result are in the inherited scope", async () => {
  const paid = play("acme", async (context) => {
    const sent = context.workflowSendClient(order, "7").run();
    const parameter = { workflow: "Order", key: "7", promise: "paid", value: "yes" };
    const call = { service: "stet.links", method: "resolve", parameter, ...json };
    const { path } = (await context.genericCall(call)) as { path: string };
    const sql = "SELECT 1 FROM sys_promise WHERE scope = 'acme'";
    await context.run(async () => {
      await expect.poll(() => rowsOf(sql), WAIT).toHaveLength(1);
      await fetch(`${server.baseUrl()}${path}`, { method: "POST" });
    });
    return context.attach(await sent.invocationId);
  });

  expect(await paid).toBe("yes");
});

test("a stream is in the scope of a caller whose service has the metadata", async () => {
  const say = (key: string, parameter: string) => (context: Context) =>
    context.genericCall({ service: "stet.streams", method: "append", key, parameter, ...json });
  await play("acme", say("chat/7", "own"), "call/Tenant/run");
  await play("acme", say("@beta/chat/7", "named"), "call/Tenant/run");
  await play("acme", say("chat/7", "shared"));

  const names = ["@acme/chat/7", "@beta/chat/7", "chat/7"];
  const messages = await Promise.all(names.map((name) => server.messagesOf(name)));
  expect(messages).toEqual([["own"], ["named"], ["shared"]]);
});

test("a rerun opens the writer of an inherited stream again", async () => {
  let runs = 0;
  const write: Script = (context) =>
    streamOf(context, "again", { url: server.baseUrl() }).run("ask", async ({ append }) =>
      append(++runs),
    );
  const { invocationId } = await play("acme", write, "send/Tenant/run");
  const sql = `SELECT status FROM sys_invocation WHERE id = '${invocationId}'`;
  await expect.poll(() => rowsOf(sql), WAIT).toEqual([{ status: "completed" }]);

  await restart(invocationId, 1);

  await expect.poll(() => server.messagesOf("@acme/again"), WAIT).toEqual([1, 2]);
});

test("a handler that waits for an inherited stream is shown with that one", async () => {
  const read = { service: "stet.streams", method: "read", key: "in", parameter: {}, ...json };
  const create = { ...read, method: "create" };
  const wait: Script = (context) =>
    context.genericCall(create).then(() => context.genericCall(read));
  const { invocationId } = await play("acme", wait, "send/Tenant/run");

  const view = async () =>
    (await fetch(`${server.adminAPIBaseUrl()}/stet/invocations/${invocationId}`)).json();
  await expect.poll(view, WAIT).toMatchObject({ waiting_for: [{ stream: "@acme/in" }] });
});

test("what is older than a required scope makes no new calls without one", async () => {
  await admin("stet/schedules", { name: "old", call: "Late/run", cron: "0 0 1 1 *" });
  const { invocationId } = await play(undefined, async () => "done", "send/Late/run");
  const sql = `SELECT status FROM sys_invocation WHERE id = '${invocationId}'`;
  await expect.poll(() => rowsOf(sql), WAIT).toEqual([{ status: "completed" }]);
  const late = caller("Late", { "stet.scope": "required" });
  const endpoint = createServer(restate.createEndpointHandler({ services: [late] }));
  await once(endpoint.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void endpoint.close());
  await admin("deployments", {
    uri: `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`,
  });

  const restarted = await restart(invocationId, 0);
  const triggered = await admin("stet/schedules/old/trigger", {});

  const message = expect.stringMatching(/has no scope, and its service requires one/);
  expect([restarted.status, await restarted.json()]).toMatchObject([400, { message }]);
  expect(triggered).toMatchObject({ status: 400, body: { message } });
});
