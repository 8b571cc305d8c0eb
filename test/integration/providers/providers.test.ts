// Real clients get their providers' errors in the library's steps. Python has the same tests.
import { ContinuationInterruptedError, GoogleGenAI } from "@google/genai";
import type { Context } from "@restatedev/restate-sdk";
import { generateText } from "ai";
import OpenAI from "openai";
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { advanceToNextMonth } from "#fixtures/next-month";
import * as stet from "#libraries/handlers/index";
import { type ProviderFailure, sorting } from "#libraries/handlers/provider-errors";
import { TestServer } from "#libraries/testing/index";
import * as manual from "../testing/library-manual.ts";
import { askAiSdk, CLIENTS, MODELS, WITHOUT_KEY } from "./clients.ts";
import { METHODS } from "./methods.ts";
import { apiOf, CASES, startProvider } from "./mock-provider.ts";

/** This is the client's own timeout, which the case of a silent provider is about. */
const SILENCE_MS = 50;
/** What the provider answers each tenant. A path without an entry here names its case. */
const answers = new Map<string, () => string>();
const sent: string[] = [];
let provider: Awaited<ReturnType<typeof startProvider>>;
beforeAll(async () => {
  provider = await startProvider((part) => {
    sent.push(part);
    return answers.get(part)?.() ?? part;
  });
});
afterAll(() => provider.stop());

async function failureOf(action: () => Promise<unknown>) {
  const logged: string[] = [];
  const context = { console: { warn: (text: string) => logged.push(text) } } as unknown as Context;
  const run = sorting(context, { name: "ask", action }, { cost: { tokens: 1 } });
  const failure = (await run(undefined).catch((error: unknown) => error)) as ProviderFailure;
  return { failure, logged };
}

describe.concurrent("the table", () => {
  test.each(CASES)("sorts $name", async (given) => {
    const {
      name,
      status,
      body,
      breaks,
      kind,
      code,
      delayMs,
      isBilled = kind === "unknown",
    } = given;
    const api = apiOf(name);
    const timeout = breaks === "silence" && { silenceMs: SILENCE_MS };
    const request = { baseURL: `${provider.url}/${name}`, isStream: status === 200, ...timeout };
    const ask = () => CLIENTS[api](request);
    const wrap = (cause: { status?: number }) => {
      throw Object.assign(new Error("The agent has failed", { cause }), { status: cause.status });
    };
    const actions = [ask, () => ask().catch(wrap), () => askAiSdk(api, request)];
    // The AI SDK skips Google's errors in mid-stream.
    if (name === "google-stream-overload") actions.pop();

    for (const { failure, logged } of await Promise.all(actions.map(failureOf))) {
      expect(failure.sorted).toMatchObject({ kind, ...(!breaks && { status, code }) });
      expect(failure.sorted.status).not.toBe(200);
      if (kind === "busy") expect(failure.sorted.delayMs).toBe(delayMs);
      const message = failure.messageFor({ id: "inv_1", permit: undefined }, false);
      expect(message).not.toContain("SECRET");
      expect(/PROVIDER_BUSY|\b429\b/.test(message)).toBe(kind === "busy");
      expect(message.includes("stet.unbilled=inv_1.handler ")).toBe(!isBilled);
      const hasText = typeof body === "object" && JSON.stringify(body).includes("SECRET");
      if (hasText) expect(logged.join()).toContain("SECRET");
    }
  });

  test.each(METHODS)("sorts the errors of %s", async (_, api, ask) => {
    const names = ["rate", "key", "context"].map((name) => `${api}-${name}`);
    const cases = CASES.filter(({ name }) => names.includes(name));

    expect(cases).toHaveLength(3);
    for (const { name, kind, status, code, delayMs } of cases) {
      const { failure } = await failureOf(() => ask(`${provider.url}/${name}`));
      expect(failure.sorted, String(failure)).toMatchObject({ kind, status, code, delayMs });
    }
  });

  test("keeps the cost of an interaction that is refused after its first request", async () => {
    const httpOptions = { baseUrl: `${provider.url}/google-rate` };
    const { interactions } = new GoogleGenAI({ apiKey: "mock", vertexai: false, httpOptions });
    const interrupt = (cause: unknown) => {
      throw Reflect.construct(ContinuationInterruptedError, [{ message: "", cause }]);
    };

    const { failure } = await failureOf(() =>
      interactions.create({ model: "mock", input: "Hi" }, { maxRetries: 0 }).catch(interrupt),
    );

    expect(failure.sorted).toMatchObject({ kind: "busy", isBilled: true });
  });

  test.each(Object.entries(WITHOUT_KEY))("sorts the missing key of %s", async (_, action) => {
    vi.stubEnv("OPENAI_API_KEY", undefined);

    const { failure } = await failureOf(() => action(`${provider.url}/keyless`));

    expect(failure.sorted).toMatchObject({ kind: "operator" });
  });

  test("sorts a prompt that the AI SDK does not send", async () => {
    const model = MODELS.openai(provider.url);

    const { failure } = await failureOf(() => generateText({ model, messages: [] }));

    expect(failure.sorted).toMatchObject({ kind: "hopeless" });
  });

  test("reads the last error of the AI SDK's own retries", async () => {
    const request = { baseURL: `${provider.url}/openai-rate` };

    const { failure } = await failureOf(() => askAiSdk("openai", request, 1));

    expect(sent.filter((part) => part === "openai-rate").length).toBeGreaterThan(1);
    expect(failure.sorted).toMatchObject({ kind: "busy", delayMs: 1_500 });
  });
});

const each = { budget: { tokens: 1_000, per: "month" }, whenSpent: "refuse" } as const;
const shared = stet.limit("one-key", { concurrency: 20, each });
const own = stet.limit("own-keys", { each: { ...each, ownApiKey: true } });
const paid = { limit: shared, cost: { tokens: 400 } };
const bounded = { ...paid, maxRetryAttempts: 3 };

type Script = (context: stet.Context) => Promise<unknown>;
const scripts = new Map<string, Script>();
const ids = new Map<string, string>();
const runScript = (context: stet.Context) => {
  ids.set(context.tenant, context.request().id);
  return (scripts.get(context.tenant) as Script)(context);
};
const agent = stet.service({
  name: "Agent",
  handlers: { play: runScript, limited: stet.handler(paid, runScript) },
});

describe("a step", () => {
  let server: TestServer;
  beforeAll(async () => {
    const services = [agent, manual.chat];
    server = await TestServer.start({ services, logger() {}, alwaysReplay: true });
    await advanceToNextMonth(server);
    server.time.stop();
  });
  afterAll(() => server.stop());
  // A level that the last test has closed is open again by then.
  beforeEach(async () => void (await server.time.advance("2m")));

  /** Starts a script, and returns what it has come to so far: its result or error, or "waits". */
  async function play(tenant: string, script: Script) {
    const call = { outcome: "waits" as unknown };
    scripts.set(tenant, async (context) => {
      call.outcome = await script(context).catch((error: unknown) => error);
      // A replay gets the outcome from the journal.
      await context.sleep(1);
    });
    await server.ingress.scope(tenant).serviceSendClient(agent).play();
    await server.time.advance("10ms");
    return call;
  }

  const request = (tenant: string, api: keyof typeof CLIENTS = "openai", isStream = false) =>
    CLIENTS[api]({ baseURL: `${provider.url}/${tenant}`, isStream }).then(() => "answer");

  /** Lets a tenant ask a provider that fails with a case, for a time or for ever. */
  function ask(tenant: string, name = "", options: object = bounded, forMs = Infinity) {
    const untilMs = server.time.now().getTime() + forMs;
    answers.set(tenant, () => (server.time.now().getTime() < untilMs ? name : ""));
    const action = () => request(tenant, name === "" ? "openai" : apiOf(name));
    return play(tenant, (context) => context.step("ask", action, options));
  }

  const countOf = (tenant: string) => sent.filter((part) => part === tenant).length;

  async function spentBy(tenant: string, limit = "one-key"): Promise<number> {
    const response = await fetch(`${server.baseUrl()}/stet.limits/@${tenant}/${limit}`);
    const { budgets } = (await response.json()) as { budgets: stet.Budget[] };
    return (budgets[0]?.amount ?? Number.NaN) - (budgets[0]?.left ?? 0);
  }

  async function end(tenant: string, how: "kill" | "cancel"): Promise<void> {
    const url = `${server.adminAPIBaseUrl()}/invocations/${ids.get(tenant)}/${how}`;
    expect((await fetch(url, { method: "PATCH" })).ok).toBe(true);
  }

  test("pays nothing for two steps whose attempt ends with both their refusals", async () => {
    answers.set("twins", () => "openai-key");
    const step = (context: stet.Context) => context.step("ask", () => request("twins"), paid);
    await play("twins", (context) => Promise.all([step(context), step(context)]));

    await server.time.advance("5s");

    expect([countOf("twins") > 4, await spentBy("twins")]).toEqual([true, 0]);
    await end("twins", "kill");
  });

  test("waits as its provider asks, though the step beside it has failed first", async () => {
    answers.set("pair", () => "azure-day");
    const fail = () => Promise.reject(new Error("first"));
    await play("pair", (context) =>
      Promise.all([context.step("a", fail), context.step("b", () => request("pair"))]),
    );

    await server.time.advance("5s");

    expect(countOf("pair")).toBe(1);
    await end("pair", "kill");
  });

  test.each([
    ["azure-day", bounded, "busy"],
    ["azure-day", paid, "busy"],
    ["openai-server", { ...paid, cost: { tokens: 1 } }, "unknown"],
  ])("ends with %s after its maxRetryDuration: %#", async (name, options, kind) => {
    const call = await ask(`brief-${kind}`, name, { ...options, maxRetryDuration: 900 });

    await server.time.advance("20s");

    expect(call.outcome).toMatchObject({ kind });
    expect((await spentBy(`brief-${kind}`)) > 0).toBe(kind === "unknown");
  });

  test.each([
    ["bounded", bounded],
    ["unbounded", paid],
  ])("pays nothing while its provider refuses connections: %s", async (name, options) => {
    const gone = await startProvider(String);
    gone.stop();
    const untilMs = server.time.now().getTime() + 20_000;
    const action = (): Promise<unknown> => {
      const { url } = server.time.now().getTime() < untilMs ? gone : provider;
      const given = { baseURL: `${url}/down` };
      return name === "bounded" ? CLIENTS.openai(given) : askAiSdk("anthropic", given);
    };
    answers.set("down", () => "anthropic-context");
    const call = await play(`down-${name}`, (context) => context.step("ask", action, options));

    await server.time.advance("1m");

    expect(call.outcome).toMatchObject({ kind: "hopeless" });
    expect(await spentBy(`down-${name}`)).toBe(0);
  });

  test("ends with an answer that a filter has stopped, and pays for it once", async () => {
    const choices = [{ index: 0, message: { role: "assistant" }, finish_reason: "content_filter" }];
    const client = new OpenAI({ apiKey: "mock", fetch: async () => Response.json({ choices }) });
    const action = () => client.chat.completions.parse({ model: "mock", messages: [] });

    const call = await play("filtered", (context) => context.step("ask", action, paid));

    expect(call.outcome).toMatchObject({ kind: "hopeless", providerCode: "content_filter" });
    expect(await spentBy("filtered")).toBe(400);
  });

  test("pays once for an action that uses the context", async () => {
    const call = await play("inside", (context) =>
      context.step("ask", () => request("inside").then(() => context.sleep(1)), paid),
    );

    expect(String(call.outcome)).toMatch(/context.sleep cannot be used inside a step/);
    expect([countOf("inside"), await spentBy("inside")]).toEqual([1, 400]);
  });

  test.each([
    ["alone", 0],
    ["second", 400],
  ])("returns the cost of its handler if it is hopeless, and %s", async (tenant, cost) => {
    answers.set(tenant, () => "openai-above-quota");
    scripts.set(tenant, async (context) => {
      if (tenant === "second") await context.step("first", () => "paid");
      return context.step("ask", () => request(tenant));
    });

    await expect(server.client(agent, { scope: tenant }).limited()).rejects.toThrow("refuses");

    await expect.poll(() => spentBy(tenant)).toBe(cost);
  });

  test("sends a prompt above the account's quota once, and holds nobody back", async () => {
    const call = await ask("large", "openai-above-quota");
    const other = await ask("beside-large");

    expect(call.outcome).toBeInstanceOf(stet.ProviderError);
    expect(call.outcome).toMatchObject({ kind: "hopeless", status: 429, code: 400 });
    expect(call.outcome).toMatchObject({ providerCode: "rate_limit_exceeded" });
    expect(String(call.outcome)).not.toMatch(/SECRET|unbilled/);
    expect([other.outcome, countOf("large"), await spentBy("large")]).toEqual(["answer", 1, 0]);
  });

  test.each([
    ["bounded", bounded],
    ["unbounded", paid],
  ])("waits alone for Azure's delay of a day: %s", async (name, options) => {
    await ask(`day-${name}`, "azure-day", options);
    const first = await ask(`first-${name}`);
    expect(first.outcome).toBe("waits");

    await server.time.advance("1m");
    expect([first.outcome, countOf(`day-${name}`)]).toEqual(["answer", 1]);

    await server.time.advance({ minutes: 59, seconds: 1 });
    const second = await ask(`second-${name}`);
    expect([second.outcome, countOf(`day-${name}`)]).toEqual(["answer", 2]);
    await end(`day-${name}`, "kill");
    await expect.poll(() => spentBy(`day-${name}`)).toBe(0);
  });

  test("with a key of its own holds back only its tenant", async () => {
    const options = { ...bounded, limit: own };
    await ask("own", "azure-day", options);
    const other = await ask("beside-own", "", options);
    const same = await ask("own", "", options);

    expect([other.outcome, same.outcome]).toEqual(["answer", "waits"]);
    await server.time.advance("61m");
  });

  test("without a limit keeps its CRM's 429 from the permit beside it", async () => {
    const busy = { status: 429, headers: { "retry-after": "600" } };
    let runs = 0;
    const call = await play("crm", async (context) => {
      const acquire = { service: "stet.limits", method: "acquire" };
      const parameter = Buffer.from('{"limit":"one-key/crm","cost":{"tokens":400}}');
      await context.genericCall({ ...acquire, parameter });
      return context.step("look up", () => (++runs === 1 ? Promise.reject(busy) : "found"));
    });

    expect((await ask("beside-crm")).outcome).toBe("answer");
    await server.time.advance("11m");
    expect([call.outcome, runs]).toEqual(["found", 2]);
  });

  test("without credit ends after its attempts, or waits for the operator", async () => {
    const call = await ask("broke", "openai-no-credit");
    const job = await ask("job", "openai-no-credit", paid, 100_000);
    expect((await ask("beside-broke")).outcome).toBe("answer");

    await server.time.advance("1s");
    expect(call.outcome).toMatchObject({ kind: "operator", providerCode: "insufficient_quota" });
    expect([countOf("broke"), await spentBy("broke")]).toEqual([3, 0]);
    await server.time.advance("3m");
    expect([job.outcome, await spentBy("job")]).toEqual(["answer", 400]);
  });

  test.each([
    ["anthropic-overload", 100],
    ["openai-overload", 100],
    ["openai-server", 300],
    ["google-lost", 300],
  ])("outlasts 20 s of %s, and pays %d tokens", async (name, tokens) => {
    const [tenant, options] = [`in-${name}`, { ...bounded, cost: { tokens: 100 } }];
    const call = await ask(tenant, name, options, 20_000);

    await server.time.advance("1m");

    expect([call.outcome, await spentBy(tenant)]).toEqual(["answer", tokens]);
  });

  test("of the README's example ends at once with an overlong prompt", async () => {
    answers.set("readme", () => "openai-context");
    manual.requests.push(() => request("readme", "openai", true));

    const answer = server.client(manual.chat, "7", { scope: "readme" }).answer("far too long");

    const text = await answer.then(String, String);
    expect(text).toMatch(/400.*refuses this request: 400 context_length_exceeded/s);
    expect(text).not.toMatch(/SECRET|unbilled/);
    await server.time.settle();
    expect([countOf("readme"), await spentBy("readme", "model")]).toEqual([1, 0]);
  });

  test("pays once if the code changes in mid-answer, also after a stop", async () => {
    answers.set("changed", () => "openai-stream-lost");
    const options = { limit: shared, cost: { tokens: 100 } };
    await play("changed", (context) => {
      const name = countOf("changed") === 0 ? "ask" : "ask the new model";
      return context.stream("answer").run(name, () => request("changed", "openai", true), options);
    });

    await server.time.advance("1m");
    await end("changed", "cancel");
    await server.time.advance("1m");
    await end("changed", "kill");
    await server.time.settle();

    expect([countOf("changed"), await spentBy("changed")]).toEqual([1, 100]);
  });

  test("is refused the retry of a lost connection by a nearly spent budget", async () => {
    const call = await ask("spent", "openai-lost", { limit: shared, cost: { tokens: 600 } });

    await server.time.advance("1m");

    expect(call.outcome).toBeInstanceOf(stet.LimitError);
    expect(call.outcome).toMatchObject({ code: 429, budget: { left: 400 } });
    expect([countOf("spent"), await spentBy("spent")]).toEqual([1, 600]);
  });

  test.each([86_400, 60, undefined])("with a plain 429 for %s s speaks once", async (seconds) => {
    const headers = seconds === undefined ? {} : { "retry-after": String(seconds) };
    const refuse = () => Promise.reject(Object.assign(new Error("long"), { status: 429, headers }));
    await play(`plain-${seconds}`, (context) => context.step("ask", refuse, bounded));
    await server.time.advance("1m");

    for (const round of [1, 2, 3, 4]) {
      expect((await ask(`beside-${seconds}-${round}`)).outcome).toBe("answer");
      await server.time.advance("21s");
    }
    await end(`plain-${seconds}`, "kill");
  });

  test("gets the kind from a function of its own, also in a stream", async () => {
    const fail = () => Promise.reject(new Error("SECRET"));
    const options = { ...paid, classifyError: () => "hopeless" as const };

    const call = await play("custom", (context) => context.stream("a").run("ask", fail, options));

    expect(call.outcome).toMatchObject({ message: "The provider refuses this request" });
    expect(await spentBy("custom")).toBe(0);
  });

  test("does not pay for a permit whose step another failure has kept from starting", async () => {
    let runs = 0;
    const failOnce = () => (runs++ === 0 ? Promise.reject(new Error("Once")) : undefined);
    const options = { ...paid, used: () => ({ tokens: 10 }) };

    await play("beside", (context) =>
      Promise.all([
        context.step("other", failOnce),
        context.step("ask", () => request("beside"), options),
      ]),
    );
    await server.time.advance("5s");

    expect([countOf("beside"), await spentBy("beside")]).toEqual([1, 10]);
  });

  test.each([
    [1, 2],
    [3, 3],
  ])("with %d attempts loses %d runs, and no more", async (maxRetryAttempts, count) => {
    let runs = 0;
    const hang = () => new Promise(() => runs++);
    const handlers = {
      play: (context: stet.Context) =>
        context.step("ask", hang, { maxRetryAttempts }).catch(String),
    };
    const options = { inactivityTimeout: 1, abortTimeout: 1 };
    const hanging = stet.service({ name: "Hanging", handlers, options });
    await using own = await TestServer.start({ services: [hanging], logger() {}, hangsAfter: 50 });

    const result = own.client(hanging, { scope: "acme" }).play();
    await expect.poll(() => runs).toBe(1);
    await own.time.advance("1m");

    expect([await result, runs]).toEqual([expect.stringContaining("used up its attempts"), count]);
  });
});
