// What people see of limits: why calls wait and for how long, and what is in use.
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { LimitUsage } from "#core/api-types/limit-usage";
import type { StartPageOutlook } from "#core/api-types/overview";
import type { InvocationView } from "#core/api-types/views";
import { advanceToNextMonth } from "#fixtures/next-month";
import { RestateContainer, TestServer } from "#libraries/testing/index";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

/** A node samples its limits in real time. */
const PATIENCE = { timeout: 50_000 };
const startedMs = new Map<string, number>();
const serde = restate.serde.json as restate.Serde<unknown>;
const json = { inputSerde: serde, outputSerde: serde };
const model = restate.service({
  name: "Model",
  handlers: {
    ask: restate.handlers.handler(
      { metadata: { "stet.limit": "ai/{$.tenant}" } },
      async (context: restate.Context) => {
        startedMs.set(context.request().id, await context.date.now());
      },
    ),
    permit: async (context: restate.Context) => {
      const parameter = { limit: "steps" };
      await context.genericCall({ service: "stet.limits", method: "acquire", parameter, ...json });
      await context.sleep({ days: 30 });
    },
    index: restate.handlers.handler(
      { metadata: { "stet.debounce": "quiet=30s" } },
      async (context: restate.Context) => context.sleep({ days: 30 }),
    ),
    fail: async () => {
      throw new Error("429, retry-after=400");
    },
    slow: async () => {
      throw new restate.RetryableError("later", { retryAfter: { days: 30 } });
    },
  },
});

let server: TestServer;
let log = "";
beforeAll(async () => {
  const container = new RestateContainer().withLogConsumer((lines) => {
    lines.on("data", (line: string) => {
      log += line;
    });
  });
  server = await TestServer.start({
    services: [model],
    logger: () => undefined,
    container: () => container,
    rules: {
      ai: { rates: ["6/1m"] },
      "ai/*": { budgets: ["100/1mo"] },
      "ai/poor": { budgets: ["1/1mo"], max_waiting: 1 },
      steps: { concurrency: 1 },
      one: { concurrency: 1 },
      rare: { rates: ["1/1h"] },
      busy: { back_off_on: ["429"] },
    },
  });
  await advanceToNextMonth(server);
  server.time.stop();
});
afterAll(() => server.stop());

async function send(path: string, tenant = ""): Promise<string> {
  const headers = { "content-type": "application/json" };
  const body = JSON.stringify({ tenant });
  const url = `${server.baseUrl()}/restate/${path}`;
  const response = await fetch(url, { method: "POST", headers, body });
  return ((await response.json()) as { readonly invocationId: string }).invocationId;
}

async function get<T>(path: string): Promise<T> {
  return (await fetch(new URL(path, server.adminAPIBaseUrl()))).json() as T;
}

async function sql(query: string): Promise<readonly Record<string, unknown>[]> {
  const headers = { "content-type": "application/json", accept: "application/json" };
  const request = { method: "POST", headers, body: JSON.stringify({ query }) };
  const response = await fetch(new URL("query", server.adminAPIBaseUrl()), request);
  const answer = (await response.json()) as { readonly rows?: Record<string, unknown>[] };
  return answer.rows ?? [answer];
}

const view = (id: string) => get<InvocationView>(`stet/invocations/${id}`);
const sentence = async (id: string) => (await view(id)).sentence.map(({ text }) => text).join("");
const stet = (words: string) =>
  runCommand(words, { variables: { RESTATE_ADMIN_URL: server.adminAPIBaseUrl() } });

test("calls start about when they were told, also those of a tenant that came late", async () => {
  for (let call = 0; call < 12; call++) await send("send/Model/ask", "big");
  await send("send/Model/ask", "small");
  const late = await send("send/Model/ask", "small");
  await server.time.settle();

  expect(await sentence(late)).toMatch(
    /^Waits for the rate 6\/1m of “ai”, for .* It is about 4th in line, and may go in about /,
  );
  expect((await stet(`invocations describe ${late}`)).printed).toContain("about 4th in line");
  expect((await stet("rules usage")).printed).toMatch(/^ai +ai +0 +13 .* rate +1 of the rate 6/m);
  expect(await sql("SELECT DISTINCT blocked_on FROM sys_scheduler")).toEqual([
    { blocked_on: "limit-key-concurrency" },
  ]);
  const told = await sql("SELECT id, place, expected_at FROM sys_limit_waits");
  expect(told).toHaveLength(13);
  expect(Math.max(...told.map(({ place }) => Number(place)))).toBe(13);

  await server.time.advance("3m");
  for (const { id, expected_at } of told) {
    const errorMs = (startedMs.get(`${id}`) ?? 0) - Date.parse(`${expected_at}`);
    // One turn of the other tenant, and the slices in which a rate is counted.
    expect(Math.abs(errorMs)).toBeLessThan(13_000);
  }
  expect(await sql("SELECT level, used FROM sys_limit_amounts WHERE kind = 'budget'")).toEqual([
    { level: "ai/big", used: 12 },
    { level: "ai/small", used: 2 },
  ]);
  const usedLast = async () => {
    const { history } = await get<LimitUsage>("stet/limits/usage?rule=ai/*");
    return history.map(({ used }) => used["budget 100/1mo"]?.at(-1));
  };
  await expect.poll(usedLast, PATIENCE).toEqual([12]);
});

test("a spent budget tells when it returns, and refusals reach the log once", async () => {
  await send("send/Model/ask", "poor");
  await server.time.advance("1m");
  const id = await send("send/Model/ask", "poor");
  for (let call = 0; call < 3; call++) await send("send/Model/ask", "poor");

  const now = server.time.now();
  const expected_at = new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() + 1)).toISOString();
  expect((await view(id)).waiting_for).toMatchObject([
    { kind: "limit", path: "ai/poor", cause: "budget", allows: "1/1mo", position: 1, expected_at },
  ]);
  const { rules } = await get<LimitUsage>("stet/limits/usage");
  expect(rules.filter(({ waiting }) => waiting > 0)).toMatchObject([
    { pattern: "ai", waiting: 1, held: 0 },
    { pattern: "ai/poor", waiting: 1, held: 1 },
  ]);
  expect(log.match(/A limit has refused a call/g)).toHaveLength(1);
});

test("a permit that waits for a slot has a place and no time, and all views name the holder", async () => {
  const holder = await send("send/Model/permit");
  await server.time.settle();
  const id = await send("send/Model/permit");
  await server.time.settle();

  expect((await view(id)).waiting_for).toMatchObject([
    { kind: "limit", path: "steps", limit: 1, position: 1, expected_at: null },
  ]);
  expect(await sentence(id)).toMatch(
    /^A permit waits for a slot of “steps”.* Held by Model\/permit \(sleeps until /,
  );
  const line = new RegExp(`^steps +${holder} +Model/permit +permit .* sleeps until `, "m");
  expect((await stet(`invocations describe ${id}`)).printed).toMatch(line);
  expect((await stet("rules usage steps")).printed).toMatch(line);
  expect((await stet(`invocations describe ${holder}`)).printed).toMatch(
    /^holds +permit of steps/m,
  );
  expect(await sql("SELECT level, id, kind FROM sys_limit_holders")).toEqual([
    { level: "steps", id: holder, kind: "permit" },
  ]);
});

test("a debounced call names its time and the call that runs, before and after that begins", async () => {
  const first = await send("send/Model/index");
  const last = await send("send/Model/index");
  const until = new Date(server.time.now().getTime() + 30_000).toISOString();

  expect((await view(first)).waiting_for).toMatchObject([{ kind: "group", runner: last, until }]);
  expect(await sentence(first)).toMatch(new RegExp(`last call ${last}, .* That runs in 30 s`));
  expect(await sentence(last)).toMatch(/as the last call, .* It runs in 30 s/);
  await server.time.advance("31s");
  expect((await view(first)).waiting_for).toMatchObject([{ runner: last, until: null }]);
});

test("a call that backs off holds no slot in the table of the original", async () => {
  await send("scope/one/send/Model/slow");
  await server.time.settle();

  expect(await sql("SELECT usage, available FROM sys_user_limits WHERE scope = 'one'")).toEqual([
    { usage: 0, available: 1 },
  ]);
});

test("a retry that waits for a rate says so", async () => {
  const id = await send("scope/rare/send/Model/fail");
  await server.time.advance("10s");

  expect(await sentence(id)).toMatch(
    /retry-after=400\. Waits for the rate 1\/1h of “rare”.* next in/,
  );
});

test("a call tells of the back-off, which becomes a condition after ten minutes", async () => {
  // A level stays closed only while further calls get the error.
  const failFor = async (minutes: number) => {
    for (let minute = 0; minute < minutes; minute++) {
      await server.time.advance("1m");
      await send("scope/busy/send/Model/fail");
      await server.time.advance("1s");
    }
  };
  await failFor(5);
  const id = await send("scope/busy/send/Model/fail");
  const [waits] = await sql("SELECT cause FROM sys_limit_levels WHERE back_off_since IS NOT NULL");
  expect([waits, await sentence(id)]).toEqual([
    { cause: "back-off" },
    expect.stringContaining("Waits for the end of the back-off of “busy”"),
  ]);
  expect(log).not.toContain("LIMIT_BACKING_OFF");

  await failFor(7);
  await server.time.advance("1m");
  await expect.poll(() => log, PATIENCE).toContain("LIMIT_BACKING_OFF");
  expect(log).toMatch(/busy \(closed by inv_\w+\)/);

  expect((await stet("rules open busy --yes")).printed).toContain("busy is open");
});

test("the permit that has been held through all this is a cause", async () => {
  const stalls = async () =>
    (await get<StartPageOutlook>("stet/outlook")).stalls?.map(({ message }) => message);

  await expect
    .poll(stalls, PATIENCE)
    .toEqual([
      expect.stringMatching(/^1 call waits for the limit steps, held by Model\/permit inv_/),
    ]);
});
