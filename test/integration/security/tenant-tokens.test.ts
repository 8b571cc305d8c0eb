// A token with limits reaches nothing of other tenants through groups, limits and rules.
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { LimitUsage } from "#core/api-types/limit-usage";
import type { ScopeBudgets } from "#core/api-types/scopes";
import { outputOf, runBuilt } from "#fixtures/run-built";
import { exchange, PATIENTLY } from "#fixtures/webhooks";
import { startLinkedNode } from "./linked-node.ts";
import { TOOL_SERVICES } from "./tool-services.ts";

/** The awakeable that each running call waits for, by the input of the call. */
const waiting = new Map<string, string>();

interface Input {
  readonly page: string;
  readonly name: string;
}

async function hold(context: restate.Context, { name }: Input): Promise<string> {
  const { id, promise } = context.awakeable();
  waiting.set(name, id);
  await promise;
  return `result of ${name}`;
}

const singleton = (mode: string, group: string) =>
  restate.handlers.object.exclusive(
    { metadata: { "stet.singleton": mode, "stet.group": group } },
    hold,
  );

const pages = restate.object({
  name: "Pages",
  handlers: {
    join: singleton("join", "{$.page}"),
    replace: singleton("replace", "{$.page}"),
    refuse: singleton("refuse", "{$.page}"),
    joinOwn: singleton("join", "{key}/{$.page}"),
  },
});

const report = restate.workflow({
  name: "Report",
  handlers: {
    run: restate.handlers.workflow.workflow({ metadata: { "stet.singleton": "join" } }, hold),
  },
});

const OWN = { service: "Model", method: "own", parameter: new Uint8Array(0) };
const model = restate.service({
  name: "Model",
  handlers: {
    ask: restate.handlers.handler(
      { metadata: { "stet.limit": "openai/{$.name}" } },
      async (_: restate.Context, { name }: Input) => name,
    ),
    hold,
    forward: async (context: restate.Context, idempotencyKey: string) =>
      void (await context.genericCall({ ...OWN, idempotencyKey })),
    slow: restate.handlers.handler({ metadata: { "stet.limit": "slow" } }, hold),
    draw: restate.handlers.handler({ metadata: { "stet.limit": "gpu/{scope}" } }, async () => 1),
    chat: restate.handlers.handler(
      { metadata: { "stet.limit": "chat/{$.name}", "stet.cost": "tokens=60" } },
      async (_: restate.Context, { name }: Input) => {
        if (name === "rejected") throw new Error("429, retry-after=86400");
        return name;
      },
    ),
    own: restate.handlers.handler({ metadata: { "stet.concurrency": "3" } }, async () => 1),
  },
});

let cluster: Awaited<ReturnType<typeof startLinkedNode>>;
let secret: string;
const tokens = new Map<string, string>();

const LIMITS = {
  ada: { keys: ["ada*"] },
  bob: { keys: ["bob*"] },
  anyKey: { keys: ["*"] },
  acme: { scopes: ["acme"] },
  adaOfAcme: { scopes: ["acme"], keys: ["ada*"] },
  openai: { scopes: ["openai"] },
  anyScope: { scopes: ["*"] },
};
type Who = keyof typeof LIMITS | "root";

beforeAll(async () => {
  cluster = await startLinkedNode([pages, report, model, ...TOOL_SERVICES]);
  secret = await cluster.prepare();
  for (const [name, limits] of Object.entries(LIMITS)) {
    const body = { name: name.toLowerCase(), roles: ["admin"], limits };
    tokens.set(name, await cluster.createToken(body));
  }
});

afterAll(() => cluster?.close());

const call = (who: Who, path: string, input?: unknown) =>
  cluster.call(path, input, cluster.as(tokens.get(who)));

async function sql(who: Who, query: string): Promise<Record<string, unknown>[]> {
  return (await cluster.admin("/query", { query }, tokens.get(who))).json.rows;
}

/** Resolves when the call runs, or waits for another call of its group. */
async function begin(who: Who, path: string, input: Input) {
  const headers = { ...cluster.as(tokens.get(who)) };
  const once = path.startsWith("/Report") ? {} : { "idempotency-key": input.name };
  const { json } = await cluster.call(`${path}/send`, input, { ...headers, ...once });
  return await settled(json.invocationId, input.name);
}

async function settled(id: string, name: string) {
  const query = "SELECT * FROM sys_scheduler WHERE blocked_on = 'group'";
  const waits = async () => JSON.stringify(await sql("root", query)).includes(id);
  await expect.poll(async () => waiting.has(name) || (await waits()), PATIENTLY).toBe(true);
  return id;
}

/** Lets all handlers end, now and when they start, and reads the results. */
async function resultsOf(...ids: string[]): Promise<unknown[]> {
  const outputs = async () => {
    for (const id of waiting.values()) await call("root", `/restate/awakeables/${id}/resolve`, 1);
    const url = (id: string) => `${cluster.node.ingress}/restate/invocation/${id}/output`;
    return await Promise.all(ids.map((id) => exchange("GET", url(id), undefined, cluster.as())));
  };
  const areReady = async () => (await outputs()).every(({ status }) => status !== 470);
  await expect.poll(areReady, PATIENTLY).toBe(true);
  const results = (await outputs()).map(({ json }) => json.message ?? json);
  waiting.clear();
  return results;
}

async function useTool(who: Who, at: string, name: string, given: object) {
  const params = { name, arguments: given };
  const body = { jsonrpc: "2.0", id: 1, method: "tools/call", params };
  const { result, error } = (await call(who, `/stet.mcp${at}`, body)).json;
  return { ...result, text: result?.content[0].text ?? error.message };
}

test("the handle of a tool call is unknown to other tenants, and outlasts a rotation", async () => {
  const first = await useTool("acme", "/@acme?first=1s", "review", { key: "bob", input: {} });
  const { handle } = first.structuredContent;
  const wait = (who: Who, at: string, own = handle) =>
    useTool(who, at, "wait_for_result", { handle: own });
  expect((await cluster.admin("/stet/access/signing-key/rotate", {})).status).toBe(200);

  await useTool("acme", "/@acme", "decide", { key: "bob", input: { n: 1 } });

  const unknown = await wait("acme", "/@acme", handle.replace(/\.[\w-]+$/, `.${"a".repeat(24)}`));
  expect(unknown).toMatchObject({ isError: true, text: expect.stringContaining("No call has") });
  expect(await wait("openai", "/@acme")).toEqual(unknown);
  expect(await wait("openai", "/@openai")).toEqual(unknown);
  expect(await wait("adaOfAcme", "/@acme")).toEqual(unknown);
  expect((await wait("acme", "/@acme")).structuredContent).toEqual({ n: 1 });
  const again = await useTool("acme", "/@acme?first=1m", "review", { key: "bob", input: {} });
  expect(again.content[1].text).toContain("had already been started");
});

test("a token sees and calls only its own tools", async () => {
  const list = async (who: Who, at: string) => {
    const { json } = await call(who, `/stet.mcp${at}`, {
      jsonrpc: "2.0",
      id: 1,
      method: "tools/list",
    });
    return json.result.tools.map(({ name }: { name: string }) => name);
  };

  expect(await list("ada", "")).toEqual(["decide", "review", "wait_for_result"]);
  expect(await list("openai", "/@acme")).toEqual([]);
  expect((await useTool("openai", "/@acme", "once", {})).text).toContain("Unknown tool");
  const { text } = await useTool("ada", "", "review", { key: "bob", input: {} });
  expect(text).toContain("outside the limits of the token");
});

test("a repeat joins only the same caller's call with the same arguments", async () => {
  const once = async (who: Who, given: object) =>
    (await useTool(who, "/@acme?first=1m", "once", given)).text;

  const id = await once("acme", { n: 1, m: 2 });

  expect([id.slice(0, 4), await once("acme", { m: 2, n: 1 })]).toEqual(["inv_", id]);
  expect([await once("acme", { n: 1, m: 3 }), await once("root", { n: 1, m: 2 })]).not.toContain(
    id,
  );
  expect((await useTool("acme", "/@acme", "unkept", {})).text).toMatch(/^inv_/);
});

test.each<[string, Who, string, Who, string]>([
  ["reads", "bob", "/Pages/bob/join", "ada", "/Pages/ada/join"],
  ["reads a backend's", "root", "/Pages/bob/join", "ada", "/Pages/ada/join"],
  ["cancels", "bob", "/Pages/bob/replace", "ada", "/Pages/ada/replace"],
  ["answers", "ada", "/Pages/ada/join", "root", "/Pages/bob/join"],
  ["joins a workflow's", "bob", "/Report/bob/run", "ada", "/Report/ada/run"],
])("a token for one key never %s call of another key", async (page, one, first, other, second) => {
  const ids = [
    await begin(one, first, { page, name: `first ${page}` }),
    await begin(other, second, { page, name: `second ${page}` }),
  ];

  expect(await resultsOf(...ids)).toEqual([`result of first ${page}`, `result of second ${page}`]);
});

test("nor does a call that such a token makes in the console", async () => {
  const page = "console";
  const first = await begin("root", "/Pages/bob/join", { page, name: "of bob" });
  const input = { page, name: "of ada" };
  const body = { service: "Pages", handler: "join", key: "ada", input, idempotency_key: page };

  const { json } = await cluster.admin("/stet/invocations", body, tokens.get("ada"));

  const second = await settled(json.id, input.name);
  expect(await resultsOf(first, second)).toEqual(["result of of bob", "result of of ada"]);
});

test.each(["old", "new"])("nor does a rerun by such a token, with the %s input", async (age) => {
  const own = { page: `rerun ${age}`, name: `ada ${age}` };
  const before = age === "old" ? own : { ...own, page: "elsewhere" };
  const ended = await begin("root", "/Pages/ada/join", before);
  await resultsOf(ended);
  const first = await begin("root", "/Pages/bob/join", { ...own, name: `bob ${age}` });
  const body = age === "old" ? {} : { input: own };

  const { json } = await cluster.admin(`/stet/invocations/${ended}/rerun`, body, tokens.get("ada"));

  const second = await settled(json.id, own.name);
  expect(await resultsOf(first, second)).toEqual([`result of bob ${age}`, `result of ada ${age}`]);
});

test.each<[string, Who, string, Who, string]>([
  ["the keys of one token", "ada", "/Pages/ada-1/join", "ada", "/Pages/ada-2/join"],
  ["a token for all keys", "root", "/Pages/bob/join", "anyKey", "/Pages/ada/join"],
  ["a name with the key", "root", "/Pages/ada/joinOwn", "ada", "/Pages/ada/joinOwn"],
])("calls still share a group with %s", async (page, one, first, other, second) => {
  const ids = [
    await begin(one, first, { page, name: `first ${page}` }),
    await begin(other, second, { page, name: `second ${page}` }),
  ];

  expect(await resultsOf(...ids)).toEqual(Array(2).fill(`result of first ${page}`));
});

test("a singleton that refuses still spans all keys, since it shares no result", async () => {
  const input = { page: "refuse", name: "only" };
  const id = await begin("bob", "/Pages/bob/refuse", input);

  expect((await call("ada", "/Pages/ada/refuse", input)).status).toBe(409);
  expect(await resultsOf(id)).toEqual(["result of only"]);
});

const RULES = ["*", "*/bob", "acme", "acme/*", "acme/bob", "beta", "openai", "openai/beta"];

test("a token sees the use of its scope, and not that of a limit with the same name", async () => {
  const rules = RULES.map((pattern) => ({ pattern, limits: { budgets: ["100/1mo"] } }));
  await exchange("PUT", `${cluster.node.admin}/limits/rules`, rules, cluster.as());
  await call("root", "/restate/scope/beta/call/Model/ask", { name: "beta" });
  await call("acme", "/restate/scope/acme/call/Model/ask", { name: "acme" });
  const usageOf = async (who: Who): Promise<LimitUsage> =>
    (await cluster.admin("/stet/limits/usage", undefined, tokens.get(who))).json;
  const history = async () => (await usageOf("root")).history.map(({ pattern }) => pattern);
  await expect.poll(history, PATIENTLY).toEqual(expect.arrayContaining(["acme", "openai/beta"]));
  const seenBy = async (who: Who) => {
    const { rules, history } = await usageOf(who);
    const names = [
      rules.flatMap(({ levels }) => levels.map(({ path }) => path)),
      history.map(({ pattern }) => pattern),
      (await sql(who, "SELECT level FROM sys_limit_levels")).map(({ level }) => level),
      (await sql(who, "SELECT level FROM sys_limit_amounts")).map(({ level }) => level),
    ];
    return names.map((each) => each.toSorted());
  };

  expect(await seenBy("openai")).toEqual([[], [], [], []]);
  expect(await seenBy("ada")).toEqual([[], [], [], []]);
  expect(await seenBy("acme")).toEqual(Array(4).fill(["acme"]));
  expect(await seenBy("anyScope")).toEqual(
    Array(4).fill(["acme", "beta", "openai", "openai/beta"]),
  );
});

test.each<[Who, readonly string[]]>([
  ["ada", ["*"]],
  ["adaOfAcme", ["*", "acme", "acme/*"]],
  ["acme", ["*", "*/bob", "acme", "acme/*", "acme/bob"]],
  ["openai", ["*", "*/bob"]],
  ["anyKey", RULES],
  ["anyScope", RULES],
])("the token %s sees the rules %j", async (who, expected) => {
  for (const table of ["sys_rules", "sys_rule_limits"]) {
    const rows = await sql(who, `SELECT pattern FROM ${table}`);
    expect(rows.map(({ pattern }) => pattern).toSorted()).toEqual(expected);
  }
});

test("a token sees the budgets that count only its scope, and no others", async () => {
  const rules = ["gpu", "gpu/*"].map((pattern) => ({ pattern, limits: { budgets: ["7/1d"] } }));
  await exchange("PUT", `${cluster.node.admin}/limits/rules`, rules, cluster.as());
  await call("acme", "/restate/scope/acme/call/Model/draw", null);
  const seenBy = async (who: Who, scope: string) => {
    const path = `/stet/scopes/${scope}/budgets`;
    const { status, json } = await cluster.admin(path, undefined, tokens.get(who));
    if (status !== 200) return status;
    return (json as ScopeBudgets).budgets.map(({ level, left }) => `${level} ${left}`);
  };

  expect(await seenBy("acme", "acme")).toEqual(["acme 98", "gpu/acme 6"]);
  expect(await seenBy("root", "beta")).toEqual(["beta 99", "gpu/beta 7"]);
  // All tenants count against `openai`, and callers choose the second part of that limit.
  expect(await seenBy("openai", "openai")).toEqual(["gpu/openai 7"]);
  expect(await seenBy("acme", "beta")).toBe(403);
  expect(await seenBy("adaOfAcme", "acme")).toBe(403);
  expect(await seenBy("root", "gpu%2Facme")).toBe(400);
});

test("nothing takes an answer for a scope whose key is destroyed", async () => {
  const workflow = { workflow: "Approval", key: "doomed", scope: "doomed" };
  const links = await cluster.begin(
    "doomed",
    [
      ["resolve", { value: 1 }],
      ["resolve", {}],
      ["reject", { reason: "no" }],
      ["resolve", { ...workflow, promise: "other" }],
      ["reject", { ...workflow, promise: "other" }],
      ["result", workflow],
    ],
    "doomed",
  );
  const send = (name: string) => call("root", "/restate/scope/doomed/send/Model/hold", { name });
  const [sent] = [await send("admin"), await send("resolve"), await send("reject")];
  await expect.poll(() => waiting.size, PATIENTLY).toBe(3);
  const use = (method: string, path: string) => exchange(method, cluster.node.ingress + path);
  const env = { RESTATE_AUTH_TOKEN: secret };

  await outputOf(["keys", "destroy", "doomed", "--yes", "--admin", cluster.node.admin], { env });

  const complete = `/stet/invocations/${sent.json.invocationId}/complete`;
  const answers = [];
  for (const path of links) answers.push(await use("GET", path));
  for (const path of links.slice(0, -1)) answers.push(await use("POST", path));
  answers.push(
    await call("root", `/restate/awakeables/${waiting.get("resolve")}/resolve`, 1),
    await call("root", `/restate/awakeables/${waiting.get("reject")}/reject`, "no"),
    await cluster.admin(complete, { awakeable: waiting.get("admin"), value: 1 }),
    await cluster.admin("/stet/streams/tokens", { scope: "doomed", name: "chat" }),
  );
  expect(answers.map(({ status }) => status)).toEqual(Array(15).fill(410));
});

test("a token sees who holds a shared slot only if that call is its own", async () => {
  const rules = [{ pattern: "slow", limits: { concurrency: 2, hold: "until-end" } }];
  await exchange("PUT", `${cluster.node.admin}/limits/rules`, rules, cluster.as());
  const send = async (scope: string, name: string): Promise<string> =>
    (await call("root", `/restate/scope/${scope}/send/Model/slow`, { page: "slow", name })).json
      .invocationId;
  const [other, own] = [await send("beta", "other"), await send("acme", "own")];
  const inSql = async (who: Who) =>
    (await sql(who, "SELECT id FROM sys_limit_holders WHERE level = 'slow'")).map(({ id }) => id);
  await expect.poll(() => inSql("root"), PATIENTLY).toHaveLength(2);
  const waiting = await send("acme", "waiting");
  const inView = async (who: Who) => {
    const { json } = await cluster.admin(
      `/stet/invocations/${waiting}`,
      undefined,
      tokens.get(who),
    );
    return [own, other].filter((id) => JSON.stringify(json).includes(id));
  };

  await expect.poll(() => inView("root"), PATIENTLY).toEqual([own, other]);
  expect([await inView("acme"), await inSql("acme")]).toEqual([[own], [own]]);
});

test("a token for one key does not learn which call of another key runs for its group", async () => {
  const runner = await begin("root", "/Pages/bob/join", { page: "named", name: "runner" });
  const id = await begin("root", "/Pages/ada/join", { page: "named", name: "follower" });
  const viewOf = async (who: Who) =>
    (await cluster.admin(`/stet/invocations/${id}`, undefined, tokens.get(who))).json.waiting_for;

  await expect.poll(() => viewOf("root"), PATIENTLY).toMatchObject([{ kind: "group", runner }]);
  expect(await viewOf("ada")).toMatchObject([{ kind: "group", runner: null }]);
});

test("a spent budget is a tool error, and a repeat is a new try", async () => {
  const setBudget = (budget: string) => {
    const rules = [{ pattern: "paid", limits: { budgets: [budget], when_spent: "refuse" } }];
    return exchange("PUT", `${cluster.node.admin}/limits/rules`, rules, cluster.as());
  };
  const pay = (n: number) => useTool("root", "?first=1m", "paid", { n });
  expect((await setBudget("5coins/1mo")).status).toBe(200);
  let n = 0;
  await expect.poll(async () => (await pay(++n)).text, PATIENTLY).toMatch(/code 429.*budget/is);

  await setBudget("5000coins/1mo");

  await expect.poll(async () => (await pay(n)).text, PATIENTLY).toMatch(/^inv_/);
});

const stet = (line: string, who: Who = "root") =>
  runBuilt([...line.split(" "), "--admin", cluster.node.admin], {
    env: { RESTATE_AUTH_TOKEN: tokens.get(who) ?? secret },
  });

async function chat(name: string): Promise<string> {
  return (await call("root", "/restate/scope/acme/send/Model/chat", { name })).json.invocationId;
}

async function auditOf(operation: string) {
  const query = `SELECT * FROM sys_audit WHERE operation = '${operation}' AND result = 'done'`;
  return (await sql("root", query)).filter((entry) => !entry["dry_run"]);
}

test("only an unrestricted token sees who closed a level, and can open it", async () => {
  await stet("rules set chat --back-off-on 429");
  const closer = await chat("rejected");
  const closed = "SELECT closed_by_id, closed_by_path FROM sys_limit_levels WHERE level = 'chat'";
  const closedBy = [{ closed_by_id: closer, closed_by_path: "chat/rejected" }];
  await expect.poll(() => sql("root", closed), PATIENTLY).toEqual(closedBy);
  // Further rejected calls keep the level closed, and one of them always waits.
  const others = await Promise.all(Array.from({ length: 5 }, () => chat("rejected")));
  const texts = (who: Who) =>
    Promise.all([
      stet("rules usage chat", who).then(({ stdout }) => stdout),
      sql(who, closed).then((rows) => JSON.stringify(rows)),
      stet(`invocations describe ${others.at(-1)}`, who).then(({ stdout }) => stdout),
    ]);

  const [usage, , description] = await texts("root");
  expect(usage).toMatch(/^chat +inv_\w+ +chat\/rejected /m);
  expect(description).toMatch(/Closed\s+by\s+inv_\w+\s+under\s+“chat\/rejected”/);
  const [hiddenUsage, rows, hiddenDescription] = await texts("anyScope");
  expect([hiddenUsage, hiddenDescription]).toEqual([
    expect.stringContaining("back-off"),
    expect.stringContaining("back-off"),
  ]);
  expect(hiddenUsage + rows + hiddenDescription).not.toMatch(/closed.by|chat\/rejected”/i);
  expect((await stet("cluster health", "anyScope")).stderr).toContain("limited");

  await Promise.all(
    [closer, ...others].map((id) =>
      exchange("PATCH", `${cluster.node.admin}/invocations/${id}/kill`, undefined, cluster.as()),
    ),
  );
  expect((await stet("rules open chat --yes", "anyScope")).stderr).toContain("limited");
  expect((await stet("rules open chat --dry-run")).stdout).toContain("Would open chat");
  expect((await stet("rules open chat --yes")).stdout).toContain("chat is open");
  expect(await stet("rules open chat --yes")).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining("chat is not backing off"),
  });
  await expect.poll(() => auditOf("open_limit"), PATIENTLY).toMatchObject([{ target: "chat" }]);
});

test("an operator gives budget back once, and neither a tenant nor a reader can", async () => {
  const level = "chat/ada@example.com";
  await stet("rules set chat/* --budget 100tokens/1mo");
  await chat("ada@example.com");
  const id = await chat("ada@example.com");
  const waits = () => sql("root", "SELECT id FROM sys_limit_waits WHERE level LIKE 'chat/%'");
  await expect.poll(waits, PATIENTLY).toHaveLength(1);
  const giveBack = (body: object, token?: string) =>
    cluster.admin("/stet/limits/give-back", { level, ...body }, token);

  const reader = await cluster.createToken({ name: "reader", roles: ["reader"] });
  for (const token of [reader, tokens.get("acme"), tokens.get("anyScope")]) {
    expect((await giveBack({}, token)).status).toBe(403);
  }
  const bad = [
    { amount: "0" },
    { amount: "5k" },
    { amount: "" },
    { level: "chat/*" },
    { amout: "5" },
  ];
  for (const body of bad) expect((await giveBack(body)).status).toBe(400);
  expect((await stet(`rules give-back ${level} 5 --yes`)).stderr).toContain("no budget in calls");
  expect((await stet(`rules give-back ${level}`)).exitCode).not.toBe(0);
  expect(
    JSON.parse((await stet(`rules give-back ${level} --dry-run --json`)).stdout),
  ).toMatchObject({
    budgets: [{ name: "100tokens/1mo", given_back: 60, used: 0 }],
    dry_run: true,
  });
  for (const _ of ["first", "repeated"]) {
    const { json } = await giveBack({ amount: "10tokens", idempotency_key: "once" });
    expect(json.budgets).toMatchObject([{ given_back: 10, used: 50 }]);
  }
  expect(await waits()).toHaveLength(1);

  expect((await stet(`rules give-back ${level} 15tokens --yes`)).stdout).toContain(
    `${level} has got 15 tokens back: 35 of the budget 100tokens/1mo stay used`,
  );
  const status = () => sql("root", `SELECT id FROM sys_limit_waits WHERE id = '${id}'`);
  expect([await status(), await waits()]).toEqual([[], []]);
  await expect
    .poll(async () => JSON.stringify((await auditOf("give_budget_back")).at(-1)), PATIENTLY)
    .toMatch(/chat\/ada@example.com.*amount.*15tokens.*given_back.*15tokens of 100tokens\/1mo/);
});

test("a new rule names all that it overrides, or starts as a copy", async () => {
  await stet("rules set copy/* --concurrency 4 --budget 100tokens/1d --when-spent refuse");
  const set = "rules set copy/acme --budget 900tokens/1d";

  const { stdout, stderr } = await stet(`${set} --dry-run --json`);
  expect(stderr).toMatch(/does not inherit: concurrency 4, when-spent refuse\n.*\n.*add --copy/);
  expect(JSON.parse(stdout).overrides).toMatchObject([
    { pattern: "copy/*", dropped: { concurrency: 4, when_spent: "refuse" } },
  ]);
  for (const _ of ["first", "repeated"]) {
    expect(JSON.parse((await stet(`${set} --copy --json`)).stdout).limits).toEqual({
      concurrency: 4,
      budgets: ["900tokens/1d"],
      when_spent: "refuse",
    });
  }
  expect((await stet("rules set Model/own --rate 9/1s --dry-run")).stderr).toContain(
    "replaces the limit in the service's metadata, and does not inherit: concurrency 3",
  );
  expect((await stet("rules set a/b/c --copy")).exitCode).toBe(2);
});

test.each(["call", "send"])("a late retry of a %s joins only its owner's call", async (verb) => {
  const ask = async (who: Who, at: string, age: string) => {
    const keyed = { "idempotency-key": verb, "stet-retry-age": age };
    const headers = { ...cluster.as(tokens.get(who)), ...keyed };
    return (await cluster.call(`/restate${at}/${verb}/Model/own`, 1, headers)).status;
  };
  expect((await call("acme", "/restate/scope/acme/call/Model/forward", verb)).status).toBe(200);
  const status = await ask("acme", "/scope/acme", "0");

  expect(await ask("root", "", "90000000")).toBe(412);
  expect(await ask("openai", "", "90000000")).toBe(403);
  for (const who of ["acme", "root"] as const)
    expect(await ask(who, "/scope/acme", "90000000")).toBe(status);
});
