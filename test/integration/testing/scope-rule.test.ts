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
  return restate.object({
    name,
    metadata: { "stet.index": "count", ...(rule && { "stet.scope": rule }) },
    handlers: { add },
  });
}
const order = restate.workflow({
  name: "Order",
  metadata: { "stet.scope": "inherit" },
  handlers: { run: async (context: restate.WorkflowContext) => context.promise("paid") },
});
/** Tells the id of its awakeable through a stream, and returns the value. */
const gate = restate.object({
  name: "Gate",
  handlers: {
    async wait(context: restate.ObjectContext, stream: string) {
      const { id, promise } = context.awakeable();
      await streamOf(context, stream).append(id);
      return promise;
    },
  },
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
      ...[counter("Both", "inherit, required"), order, gate],
      ...[counter("Walled", "confined"), caller("Confined", { "stet.scope": "confined" })],
      ...[caller("Late"), caller("Caller"), caller("Tenant", { "stet.scope": "inherit" })],
      caller("Metered", { "stet.limit": "model/{scope}", "stet.scope": "confined" }),
    ],
    rules: Object.fromEntries(
      ["model", "model/*", "other", "other/*"].map((pattern) => [pattern, { budgets: ["9/1d"] }]),
    ),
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

const confined = (given: Script) => play("acme", given, "call/Confined/run");
const REFUSED = expect.stringMatching(/^400 .* is confined to the scope of its call/);

function builtIn(target: string, parameter: unknown, more = {}): Script {
  const [service = "", method] = target.split("/");
  return add(service, "", { method, parameter, ...more });
}

test("the test server tells its address to steps, and puts it in front of links", async () => {
  const [ingress, { url, path }] = await confined(async (context) => [
    await context.run(() => context.request().attemptHeaders.get("stet-ingress-url")),
    await add("stet.streams", "chat", { method: "share" })(context),
  ]);

  expect([ingress, url]).toEqual([server.baseUrl(), server.baseUrl() + path]);
});

test.each<[string, unknown]>([
  ["model/acme", ["model", "model/acme"]],
  ["model", ["model"]],
  ["acme", []],
  ["other/acme", ["other/acme"]],
  ["model/beta", REFUSED],
  ["other", REFUSED],
  ["a/b/c/d", expect.stringMatching(/^400 .* 1 to 3 parts/)],
])("a confined handler that asks for the budgets of %s gets %j", async (limit, expected) => {
  const answer = await confined(builtIn("stet.limits/budgets", { limit }));

  expect(answer.budgets?.map(({ level }: { level: string }) => level) ?? answer).toEqual(expected);
});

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

test("a notice names the services that have used a stream outside their scope", async () => {
  await confined(builtIn("stet.streams/append", 1, { key: "@beta/quiet" }));

  const status = async () => (await fetch(`${server.adminAPIBaseUrl()}/stet/cluster`)).json();

  const notices = ["Tenant", "Caller"].map((service) => ({
    message: expect.stringMatching(`service ${service}: .* used a stream outside it`),
    action: expect.stringContaining('stet.scope = "confined"'),
  }));
  await expect.poll(status, WAIT).toMatchObject({ notices });
});

test("a confined handler's stream is its scope's, whatever the name looks like", async () => {
  const { path } = await confined(async (context) => {
    const stream = streamOf(context, "@beta/ada", { url: server.baseUrl() });
    await stream.run("ask", async ({ append }) => append("drafted"));
    await stream.append("appended");
    return stream.share();
  });

  const messages = ["drafted", "appended"];
  const read = (target: string) => fetch(`${server.baseUrl()}${target}`);
  const query = new URL(path, server.baseUrl()).search;
  expect(await (await read(path)).json()).toEqual(messages);
  expect((await read(`/stet.streams/@beta/ada${query}`)).status).toBe(403);
  expect(await server.messagesOf("@acme/@beta/ada")).toEqual(messages);
  expect(await rowsOf("SELECT stream, scope FROM sys_streams WHERE stream LIKE '%/ada'")).toEqual([
    { stream: "@acme/@beta/ada", scope: "acme" },
  ]);
});

test("a confined service inherits and requires a scope, and its calls may name another", async () => {
  expect([
    await confined(add("Walled", "a")),
    await confined(add("Walled", "a", { scope: "beta" })),
    await confined(add("Plain", "own")),
    (await post(`${server.baseUrl()}/Walled/a/add`)).status,
  ]).toEqual(["acme 1", "beta 1", "none 1", 400]);
});

test("a confined handler lists its own scope, and is refused every other", async () => {
  const list = (query: object, more = {}) =>
    confined(builtIn("stet.objects/list", { service: "Walled", ...query }, more));

  const own = { objects: [{ scope: "acme", key: "a" }] };
  expect([
    ...[await list({}), await list({ scope: "acme" }), await list({ all_scopes: false })],
    ...[await list({ scope: "beta" }), await list({ scope: "" }), await list({ all_scopes: true })],
    await list({}, { scope: "beta" }),
  ]).toMatchObject([own, own, own, REFUSED, REFUSED, REFUSED, REFUSED]);
});

test("a confined handler's links are for its own scope only", async () => {
  const waitIn = async (scope: string | undefined, key: string) => {
    const path = `${scope ? `scope/${scope}/` : ""}send/Gate/${key}/wait`;
    const stream = `@ids/${scope}`;
    const { body } = await post(`${server.baseUrl()}/restate/${path}`, stream);
    await expect.poll(() => server.messagesOf(stream).catch(() => []), WAIT).toHaveLength(1);
    return { invocation: body.invocationId, awakeable: (await server.messagesOf(stream))[0] };
  };
  // The last one has no scope, and the partition key of acme.
  const waits = [
    await waitIn("acme", "a"),
    await waitIn("beta", "a"),
    await waitIn(undefined, "acme"),
  ];
  const use = async (action: string, parameter: object, more = {}) => {
    const link = await confined(builtIn(`stet.links/${action}`, parameter, more));
    const method = action === "result" ? "GET" : "POST";
    return link.path ? (await fetch(`${server.baseUrl()}${link.path}`, { method })).status : link;
  };
  const answers = [];

  for (const { invocation, awakeable } of waits) {
    answers.push([await use("result", { invocation }), await use("resolve", { awakeable })]);
  }

  expect(answers).toEqual([
    [470, 200],
    [REFUSED, REFUSED],
    [404, 404],
  ]);
  expect([
    await use("result", { workflow: "Order", key: "7" }),
    await use("result", { workflow: "Order", key: "7", scope: "acme" }),
    await use("result", { workflow: "Order", key: "7", scope: "beta" }),
    await use("result", { workflow: "Order", key: "7" }, { scope: "beta" }),
  ]).toEqual([200, 200, REFUSED, REFUSED]);
});

const OWN_STREAMS = [
  ["Tenant", ""],
  ["Confined", "@beta/"],
];

test.each(OWN_STREAMS)(
  "a rerun of %s opens the writer in its scope again",
  async (service, start) => {
    let runs = 0;
    const write: Script = (context) =>
      streamOf(context, `${start}again`, { url: server.baseUrl() }).run("ask", async ({ append }) =>
        append(++runs),
      );
    const { invocationId } = await play("acme", write, `send/${service}/run`);
    const sql = `SELECT status FROM sys_invocation WHERE id = '${invocationId}'`;
    await expect.poll(() => rowsOf(sql), WAIT).toEqual([{ status: "completed" }]);

    await restart(invocationId, 1);

    await expect.poll(() => server.messagesOf(`@acme/${start}again`), WAIT).toEqual([1, 2]);
  },
);

test.each(OWN_STREAMS)(
  "a read of %s is shown with the stream in its scope",
  async (service, start) => {
    const read = {
      service: "stet.streams",
      method: "read",
      key: `${start}in`,
      parameter: {},
      ...json,
    };
    const create = { ...read, method: "create" };
    const wait: Script = (context) =>
      context.genericCall(create).then(() => context.genericCall(read));
    const { invocationId } = await play("acme", wait, `send/${service}/run`);

    const view = async () =>
      (await fetch(`${server.adminAPIBaseUrl()}/stet/invocations/${invocationId}`)).json();
    await expect.poll(view, WAIT).toMatchObject({ waiting_for: [{ stream: `@acme/${start}in` }] });
  },
);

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
