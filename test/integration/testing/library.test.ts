// Handlers that are written with `stet-library`, in a test server.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { advanceToNextMonth } from "#fixtures/next-month";
import * as stet from "#libraries/handlers/index";
import { connect, follow } from "#libraries/page/index";
import { everyCrash, TestServer } from "#libraries/testing/index";
import * as manual from "./library-manual.ts";

const WAIT = { timeout: 50_000 };
const model = stet.limit("paid", {
  concurrency: 2,
  each: { budget: { tokens: 1_000, per: "month" }, whenSpent: "refuse" },
});
const single = stet.limit("single", { concurrency: 1 });
const users = stet.limit("users", { each: {}, eachKey: { budget: { calls: 5, per: "day" } } });
const shared = stet.limit("shared", { budget: { tokens: 1_000, per: "day" }, whenSpent: "refuse" });
const paid = { limit: model, cost: { tokens: 400 } };

type Script = (context: stet.ObjectContext<{ title: string }>) => Promise<unknown>;
const scripts = new Map<string, Script>();
const agent = stet.object({
  name: "Agent",
  state: stet.state<{ title: string }>(),
  index: ["title"],
  handlers: {
    play: (context) => (scripts.get(context.key) as Script)(context),
    name: stet.handler({ tool: "name" }, async (context) => context.key),
  },
});
const plain = restate.service({
  name: "Plain",
  handlers: {
    write: async (context: restate.Context) =>
      stet
        .extend(context)
        .stream("plain")
        .run("write", async ({ append }) => append("a") ?? "done", { limit: single }),
  },
});
const SERVICES = { services: [agent, plain], logger: () => undefined };

let server: TestServer;
beforeAll(async () => {
  const services = [agent, plain, manual.chat, manual.shop, manual.reports, manual.support];
  server = await TestServer.start({ ...SERVICES, services });
  await advanceToNextMonth(server);
});
afterAll(() => server.stop());

/** Runs a script for a tenant of its own, which has the name of its key. */
async function play(tenant: string, script: Script, where = server): Promise<unknown> {
  scripts.set(tenant, script);
  return where.client(agent, tenant, { scope: tenant }).play();
}

async function cancel(id: string): Promise<void> {
  const path = `/invocations/${id}/cancel`;
  expect((await fetch(server.adminAPIBaseUrl() + path, { method: "PATCH" })).ok).toBe(true);
}

function post(url: string, body?: string): Promise<number> {
  const headers = { "content-type": "application/json" };
  return fetch(url, { method: "POST", headers, body: body ?? null }).then(({ status }) => status);
}

describe("a step with a limit", () => {
  test("is charged what it has used, until its budget refuses and says when it resets", async () => {
    const result = await play("spends", async (context) => {
      const used = (tokens: number) => ({ tokens });
      await context.step("first", () => 700, { ...paid, used });
      const refusal = await context.step("second", () => 1, paid).catch((error) => error);
      expect(refusal).toBeInstanceOf(stet.LimitError);
      return [refusal.budget, await context.budget(model, "tokens")];
    });

    const now = server.time.now();
    const resetsAt = new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() + 1)).toISOString();
    const budget = { level: "paid/spends", unit: "tokens", amount: 1_000, left: 300, resetsAt };
    expect(result).toEqual([0, 1].map(() => ({ ...budget, per: "month" })));
  });

  test("does not tell a tenant what is left of a budget that all share", async () => {
    const spend: Script = (context) =>
      context.step("ask", () => 1, { limit: shared, cost: { tokens: 877 } });
    await play("early", spend);

    const refusal = await play("too-late", spend).catch(String);

    expect(refusal).toMatch(/429.*is spent until .*retry-after/s);
    expect(refusal).not.toMatch(/left|\b123\b/);
    const metadata = { budget: '{"level":"shared","left":123}' };
    const unscoped = new stet.LimitError(new restate.TerminalError("123 left", { metadata }));
    expect([unscoped.message, unscoped.metadata]).toEqual([expect.not.stringContaining("123"), {}]);
  });

  test("keeps its cost and ends no attempt, however often its call is cancelled", async () => {
    let [id, runs] = ["", 0];
    const stall = async ({ signal }: stet.StepRun) => {
      runs++;
      await once(signal, "abort");
      throw new Error("the client has aborted its request");
    };
    let attempts = 0;
    const left = play("cancels", async (context) => {
      id = context.request().id;
      attempts++;
      for (const name of ["first", "second"]) await context.step(name, stall, paid).catch(String);
      return (await context.budget(model, "tokens"))?.left;
    });

    for (const count of [1, 2]) {
      await expect.poll(() => runs, WAIT).toBe(count);
      await cancel(id);
    }

    expect([await left, runs, attempts]).toEqual([200, 2, 1]);
  });

  test("gives its permit back after a failure, and after a used that throws", async () => {
    const left = await play("fails", async (context) => {
      const fail = () => Promise.reject(new restate.TerminalError("no"));
      const used = () => JSON.parse("{");
      await expect(context.step("fails", fail, { limit: single })).rejects.toThrow("no");
      await context.step("next", () => 1, { limit: single });
      expect(await context.step("unread", () => "answer", { ...paid, used })).toBe("answer");
      return (await context.budget(model, "tokens"))?.left;
    });

    expect(left).toBe(600);
  });

  test("runs once if its result cannot be recorded, and takes a serde for such results", async () => {
    let runs = 0;
    const count = () => BigInt(++runs);
    const serde = {
      serialize: (value: bigint) => Buffer.from(`${value}`),
      deserialize: (bytes: Uint8Array) => BigInt(Buffer.from(bytes).toString()),
    };

    const results = await play("no-json", async (context) => [
      await context.step("plain", count, { limit: single }).catch(String),
      await context.stream("a").run("streamed", count).catch(String),
      `${(await context.step("own", count, { serde })) + 1n}`,
      await context.step("unread", () => "x" as never, { serde }).catch(String),
    ]);

    const refused = expect.stringMatching(/cannot be recorded.*The step has run.*an id or nothing/);
    expect(results).toEqual([refused, refused, "4", refused]);
  });

  test("does not run without its limit if that is undefined", async () => {
    const message = await play("unset", (context) =>
      context.step("ask", () => "ran", { limit: undefined as never }).catch(String),
    );

    expect(message).toContain("A step has no value for limit");
  });

  test("counts a key with a slash as one key", async () => {
    const level = await play("slash", async (context) => {
      const own = users.of(context.tenant, "../beta/ada");
      await context.step("mail", () => 1, { limit: own });
      return context.budget(own, "calls");
    });

    expect(level).toMatchObject({
      level: expect.stringMatching(/^users\/slash\/\w{32}$/),
      left: 4,
    });
  });

  test.each([{}, { maxRetryAttempts: 2 }])("holds all back for a 429, with %j", async (retries) => {
    const startsMs: number[] = [];
    const busy = Object.assign(new Error("slow down"), {
      status: 429,
      headers: new Headers({ "retry-after": "600" }),
    });
    const ask: Script = (context) =>
      context.step(
        "ask",
        () => (startsMs.push(Date.now()) === 1 ? Promise.reject(busy) : undefined),
        { limit: single, ...retries },
      );
    const first = play("busy-1", ask);
    await expect.poll(() => startsMs.length, WAIT).toBe(1);
    await server.time.settle();
    const second = play("busy-2", ask);

    await server.time.advance("11m");
    await Promise.all([first, second]);

    const [refusedMs = 0, ...others] = startsMs;
    const [otherMs = 0, retryMs = 0] = others.map((ms) => ms - refusedMs);
    expect([otherMs >= 5_000, otherMs <= 60_000, retryMs >= 600_000]).toEqual([true, true, true]);
  });
});

describe("a step with maxRetryAttempts", () => {
  const fail = () => Promise.reject(new Error("down"));

  test("runs that often beside other steps, which run once", async () => {
    let [failed, others] = [0, 0];
    const other = () => sleep(20, ++others);

    const [end] = (await play("counts", async (context) => {
      const bounded = { maxRetryAttempts: 2, initialRetryInterval: 1 };
      const ends = await Promise.allSettled([
        context.step("fails", () => sleep(30, ++failed).then(fail), bounded),
        ...[1, 2, 3, 4, 5].map((n) => context.step(`other ${n}`, other, { limit: single })),
      ]);
      return ends.map((it) => it.status === "rejected" && [it.reason.message, it.reason.metadata]);
    })) as unknown[];

    expect([end, failed, others]).toEqual([[expect.stringContaining("down"), {}], 2, 5]);
  });

  test("is refused a retry that its budget cannot pay for, and keeps its last run's text", async () => {
    let runs = 0;
    const write = ({ append }: stet.Draft<string>) =>
      append(`run ${++runs}`) ?? sleep(30).then(fail);

    const result = await play("poor", async (context) => {
      const stream = context.stream("answer");
      const options = { ...paid, maxRetryAttempts: 5, keep: true };
      const refusal = await stream.run("ask", write, options).catch((error) => error);
      return [refusal.name, refusal.budget.left, await stream.messages()];
    });

    expect(result).toEqual(["LimitError", 200, ["run 2"]]);
  });

  test("ends at its maxRetryDuration", async () => {
    let runs = 0;
    const options = { maxRetryAttempts: 9, maxRetryDuration: { minutes: 90 } };
    const failSlowly = () => {
      runs++;
      throw new restate.RetryableError("later", { retryAfter: { hours: 1 } });
    };
    const result = play("slow", (context) =>
      context.step("ask", failSlowly, options).catch(String),
    );
    await expect.poll(() => runs, WAIT).toBe(1);

    await server.time.advance("5h");

    expect([await result, runs]).toEqual([expect.stringContaining("later"), 3]);
  });

  test("does not run with a duration that it cannot read", async () => {
    const options = { maxRetryAttempts: 9, maxRetryDuration: { secs: 5 } as never };

    const result = await play("unread", (context) =>
      context.step("ask", () => "ran", options).catch(String),
    );

    expect(result).toContain("no valid maxRetryDuration");
  });

  test("neither pays nor counts a provider's 429", async () => {
    let runs = 0;
    const busy = { status: 429, headers: { "retry-after-ms": "1" } };
    const ask = () => (++runs < 4 ? Promise.reject(busy) : "answer");

    const result = await play("refunded", async (context) => [
      await context.step("ask", ask, { ...paid, maxRetryAttempts: 1 }),
      (await context.budget(model, "tokens"))?.left,
    ]);

    expect(result).toEqual(["answer", 600]);
  });
});

describe("steps in parallel", () => {
  /** The later steps end first, and only two of them fit into the limit. */
  const fanOut: Script = (context) =>
    Promise.all(
      [30, 15, 0].map(async (ms) => {
        const write = async ({ append }: stet.Draft<string>) => {
          append("a");
          await sleep(ms);
          append(`${ms}`);
          return ms;
        };
        const options = { limit: model, cost: { tokens: 1 } };
        const written = await context.stream(`part/${ms}`).run(`write ${ms}`, write, options);
        return context.step(`then ${ms}`, () => written + 1);
      }),
    );

  test("run at the same time", async () => {
    const [one, other] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];

    const results = await play("together", (context) =>
      Promise.all([
        context.stream("one").run("one", async () => one.resolve() ?? other.promise.then(() => 1)),
        context.step("other", () => other.resolve() ?? one.promise.then(() => 2)),
      ]),
    );

    expect(results).toEqual([1, 2]);
  });

  test("may append and ask for budgets between them, in one attempt", async () => {
    let attempts = 0;

    const left = await play("helpers", (context) => {
      attempts++;
      const help = async (name: string) => {
        await context.stream(name).create();
        await context.step(name, () => 1, paid);
        await context.stream(name).append("done");
        return (await context.budget(model, "tokens"))?.left;
      };
      return Promise.all([help("one"), help("other")]);
    });

    expect([left, attempts]).toEqual([[200, 200], 1]);
  });

  test("give the same result and messages after a crash at any entry", async () => {
    await everyCrash(SERVICES, async (crashing) => {
      expect(await play("acme", fanOut, crashing)).toEqual([31, 16, 1]);
      expect(await crashing.messagesOf("@acme/part/30")).toEqual(["a", "30"]);
    });
  });

  test("all clean up after a cancellation, and the kept text can be read", async () => {
    let id = "";
    const stall = async ({ append, signal }: stet.Draft<string>) => {
      append("half");
      await once(signal, "abort");
    };
    const result = play("stops", async (context) => {
      id = context.request().id;
      const streams = [context.stream("running"), context.stream("waiting")];
      const options = { limit: single, keep: true };
      const ends = await Promise.allSettled(streams.map((it) => it.run("ask", stall, options)));
      await context.step("the slot is free", () => 1, { limit: single });
      const kept = await Promise.all(streams.map((stream) => stream.messages()));
      return [ends.map((end) => end.status === "rejected" && end.reason.name), kept];
    });
    await expect.poll(() => server.messagesOf("@stops/running", "all"), WAIT).toEqual(["half"]);

    await cancel(id);

    expect(await result).toEqual([
      ["CancelledError", "CancelledError"],
      [["half"], []],
    ]);
  });

  test("say why the context cannot be used inside a step", async () => {
    const message = await play("inside", (context) => {
      const stream = context.stream("a");
      const misuse = async () => stream.append("a").then(() => "");
      return stream.run("ask", () => misuse().catch((error: Error) => error.message));
    });

    expect(message).toMatch(/^stream.append cannot be used inside a step/);
  });
});

describe("links", () => {
  const question = { title: "Refund?", timeout: { days: 1 } };

  test("an approval returns the first choice, and is sent once", async () => {
    const requests: stet.ApprovalRequest<"Yes" | "No">[] = [];
    const choice = play("approves", (context) =>
      context.approval({
        ...question,
        choices: ["Yes", "No"],
        send: (request) => requests.push(request),
        show: async ({ links }) => context.stream("shown").append(links.No),
      }),
    );
    await expect.poll(() => requests.length, WAIT).toBe(1);
    await server.time.advance("1h");
    const { Yes = "", No = "" } = requests[0]?.links ?? {};

    expect([await post(No), await choice, await post(Yes)]).toEqual([200, "No", 409]);
    expect([requests.length, await server.messagesOf("@approves/shown")]).toEqual([1, [No]]);
  });

  test("approvals and callbacks return undefined after their timeout", async () => {
    let sent = 0;
    const results = play("late", async (context) => {
      const all = await Promise.all([
        context.approval({ ...question, choices: ["Yes"], send: () => sent++ }),
        context.callback({ timeout: { hours: 1 }, send: () => sent++ }),
      ]);
      return all.map(String);
    });
    await expect.poll(() => sent, WAIT).toBe(2);

    await server.time.advance("25h");

    expect(await results).toEqual(["undefined", "undefined"]);
  });

  test("an approval that has timed out takes no answer, although its call goes on", async () => {
    const links: string[] = [];
    const send = (request: stet.ApprovalRequest<"Yes">) => links.push(request.links.Yes);
    const choices = play("asks-again", async (context) => {
      const ask = () => context.approval({ ...question, choices: ["Yes"], send });
      return [String(await ask()), await ask()];
    });
    await expect.poll(() => links.length, WAIT).toBe(1);

    await server.time.advance("next-timer");
    await expect.poll(() => links.length, WAIT).toBe(2);

    expect([await post(`${links[0]}`), await post(`${links[1]}`)]).toEqual([401, 200]);
    expect(await choices).toEqual(["undefined", "Yes"]);
  });

  test("a callback is taken beside a running step, after a caught cancellation", async () => {
    const urls: string[] = [];
    const answered = Promise.withResolvers<void>();
    // The handler is idle before the step's second run, and says then what it waits for.
    const retries = { maxRetryAttempts: 2, initialRetryInterval: { milliseconds: 500 } };
    let runs = 0;
    const work = () => (++runs === 1 ? Promise.reject(new Error("down")) : answered.promise);
    let id = "";
    const body = play("compensates", async (context) => {
      id = context.request().id;
      const ask = () => context.callback({ timeout: { days: 1 }, send: (url) => urls.push(url) });
      await ask().catch(String);
      return (await Promise.all([ask(), context.step("long", work, retries)]))[0];
    });
    await expect.poll(() => urls.length, WAIT).toBe(1);
    await server.time.advance("1m");

    await cancel(id);
    await expect.poll(() => [urls.length, runs], WAIT).toEqual([2, 2]);
    const answers = [await post(`${urls[0]}`, "1"), await post(`${urls[1]}`, "2")];
    answered.resolve();

    expect(answers).toEqual([409, 200]);
    expect(await body).toBe(2);
  });

  test.each([
    ["null", "null"],
    ['{"paid": 7}', '{"paid":7}'],
    ['"wrong"', "The body of the callback is wrong: no receipt"],
  ])("a callback parses the body %s", async (body, expected) => {
    const parse = (value: unknown) => {
      if (typeof value === "object") return value;
      throw new Error("no receipt");
    };

    const result = await play("called-back", (context) =>
      context
        .callback({ timeout: { hours: 1 }, send: (url) => void post(url, body), parse })
        .then(JSON.stringify, (error: Error) => error.message),
    );

    expect(result).toBe(expected);
  });
});

test("an append that nobody awaits does not disturb a replay", async () => {
  let attempts = 0;

  const result = await play("forgets", async (context) => {
    context.stream("log").append("begun").catch(String);
    await context.date.now();
    context.set("title", "set");
    if (++attempts < 3) throw new Error("again");
    return attempts;
  });

  expect([result, await server.messagesOf("@forgets/log")]).toEqual([3, ["begun"]]);
});

test("a list has only the objects of the handler's tenant", async () => {
  await play("other", async (context) => context.set("title", "theirs"));

  const page = await play("lists", (context) => {
    context.set("title", "ours");
    return context.list(agent, { sort: "-title" });
  });

  expect(page).toMatchObject({ objects: [{ key: "lists", values: { title: "ours" } }] });
});

test("a stream gives the messages after an offset", async () => {
  const messages = await play("offset", async (context) => {
    const stream = context.stream("log");
    const { offset } = await stream.append("old");
    const none = await stream.messages(offset);
    await stream.append("new");
    const added = await stream.messages(offset);
    await stream.delete();
    const code = await stream.messages(offset).catch((error) => error.code);
    return [none, added, code, await stream.messages(offset, { orNone: true })];
  });

  expect(messages).toEqual([[], ["new"], 404, []]);
});

test("a page follows a stream past its token's expiry, until it is deleted", async () => {
  const page = connect({ url: server.baseUrl(), tenant: "page" });
  const { call } = page.objects<typeof agent>("Agent").get("page");
  const run = (script: Script) => scripts.set("page", script) && call.play();
  const share = () => run((context) => context.stream("log").share()) as Promise<{ url: string }>;
  await run((context) => context.stream("log").append("a"));
  const updates = follow(share);
  expect((await updates.next()).value?.messages).toEqual(["a"]);

  await server.time.advance("61m");
  await run((context) => context.stream("log").append("b"));

  expect((await updates.next()).value).toMatchObject({ messages: ["a", "b"], status: "live" });
  await run((context) => context.stream("log").delete());
  await expect(updates.next()).rejects.toMatchObject({ kind: "not-found" });
});

test("a call without a tenant is refused by default", async () => {
  await expect(server.client(agent, "a").play()).rejects.toThrow("requires a scope");
});

test("a plain handler of the SDK streams under a limit, without being told Stet's address", async () => {
  expect(await server.client(plain).write()).toBe("done");
  expect(await server.messagesOf("plain")).toEqual(["a"]);
});

test("a limit that no service has carried to Stet refuses its step", async () => {
  const late = stet.limit("late", { concurrency: 1 });

  const message = await play("undeclared", (context) =>
    context.step("ask", () => "ran", { limit: late }).catch((error: Error) => error.message),
  );

  expect(message).toMatch(/^No service carries the rules of the limit late/);
});

/** Calls a tool as a client of MCP does. */
async function callTool(name: string, given: object) {
  const params = { name, arguments: given };
  const response = await fetch(`${server.baseUrl()}/stet.mcp/@tools`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ jsonrpc: "2.0", id: 1, method: "tools/call", params }),
  });
  type Result = { content: [{ text: string }]; structuredContent?: { handle: string } };
  const { result } = (await response.json()) as { result: Result };
  return { ...result, text: result.content[0].text };
}

test("a tool without input needs no schema, and stays an ordinary handler", async () => {
  expect((await callTool("name", { key: "ada" })).text).toBe("ada");
  expect(await server.client(agent, "bob", { scope: "tools" }).name()).toBe("bob");
});

describe("the manual", () => {
  const acme = { scope: "manual" };

  test("answers, lists and counts as it says", async () => {
    const [chat, shop] = [server.client(manual.chat, "a", acme), server.client(manual.shop, acme)];

    expect([await chat.answer("hi"), await chat.title()]).toEqual(["HI", "hi"]);
    expect(await shop.recent()).toEqual(["hi"]);
    expect(await shop.translate(["a", "b"])).toEqual(["A", "B"]);
    expect(await shop.pay()).toEqual({ receipt: "r-1" });
    await server.client(manual.reports, acme).write("sales");
    const summary = shop.summarize({ id: "a", text: "text", maxTokens: 5_000 });
    const choice = shop.refund();
    await expect.poll(() => manual.mails.length, WAIT).toBe(1);
    await server.time.advance("6s");
    await post(manual.mails[0]?.links["Decline"] ?? "");
    expect([(await summary).text, await choice]).toEqual(["TEXT", "Decline"]);
    expect(await shop.spend(10_000)).toBe("9086 tokens are left");
    expect(await shop.spend(10_000)).toMatch(/^Only 9086 tokens are left until 20\d\d-\d\d-01T/);
  });

  test("has a tool that waits minutes for an approval, and refunds once", async () => {
    const refund = { order: "A-7", cents: 500 };
    const findMail = () => manual.mails.find(({ title }) => title.includes("A-7"));
    expect(await callTool("refund_order", { ...refund, cents: -1 })).toMatchObject({
      isError: true,
      text: expect.stringContaining("cents"),
    });

    const first = callTool("refund_order", refund);
    await expect.poll(findMail, WAIT).toBeDefined();
    await server.time.advance("10m");
    const { handle } = (await first).structuredContent ?? {};
    await post(findMail()?.links["Approve"] ?? "");

    expect((await callTool("wait_for_result", { handle })).text).toBe("Refunded 500 cents.");
    expect((await callTool("refund_order", refund)).text).toBe("Refunded 500 cents.");
    expect(manual.refunds).toEqual(["A-7: 500"]);
  });
});
