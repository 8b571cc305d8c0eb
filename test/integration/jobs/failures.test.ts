// The delays, inputs and edges of failing jobs, in the time of a test server.
import { setTimeout as pause } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { advanceToNextMonth } from "#fixtures/next-month";
import * as stet from "#libraries/handlers/index";
import { connect } from "#libraries/page/index";
import { everyCrash, TestServer } from "#libraries/testing/index";
import { DataDirectory } from "../../../cluster/membership/data-directory.ts";
import { runPart } from "../../../src/libraries/handlers/fan-out-parts.ts";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";
import { defineMiddleware, defineWebhooks } from "./failures-manual.ts";

type Context = stet.Context<string | undefined>;

let seen: unknown[];
let startMs: number;
let script: (context: Context) => Promise<unknown>;
let server: TestServer;
/** The server loses the next message with this text, and its connection. */
let lost: RegExp | undefined;

const see = (...values: unknown[]) => void seen.push(...values);
const seeSecond = () => see(Math.round((Date.now() - startMs) / 1_000));
const fail = (): never => {
  seeSecond();
  throw new Error("down");
};
const refuse = () => Promise.reject(new stet.TerminalError("refused"));
const seeInput = (context: Context, input: unknown) =>
  context.step("see", () => see(context.tenant, input));
const mark = (context: Context) => context.step("mark", () => see("marked"));
const scripted = (options: stet.JobOptions) =>
  stet.handler(options, (context: Context) => script(context));

const db = {
  transaction: (body: (transaction: object) => Promise<unknown>) => body({ id: 7 }),
  markFailed: see,
};
const webhooks = defineWebhooks(db, fail);
const middleware = defineMiddleware(db);
const onError: stet.JobOptions["onError"] = (error, { isFinal }) => see(error, isFinal);
const paid = stet.limit("paid", { budget: { tokens: 1_000, per: "month" } });
const jobs = stet.service({
  name: "Jobs",
  scope: "none",
  handlers: {
    plain: scripted({}),
    three: scripted({ retry: { maxAttempts: 3 } }),
    nine: scripted({ retry: { maxAttempts: 9 } }),
    hourly: scripted({ retry: { maxAttempts: 3, initialInterval: { hours: 1 } } }),
    capped: scripted({ retry: { maxAttempts: 3, maxInterval: { seconds: 20 } } }),
    once: scripted({ retry: { maxAttempts: 1 }, onError }),
    kills: stet.handler(
      { options: { retryPolicy: { maxAttempts: 5, onMaxAttempts: "kill" } } },
      (context: Context) => script(context),
    ),
    watched: scripted({ onError }),
    counted: scripted({ onError: (_, { attempt }) => see(attempt) }),
    brokenHook: scripted({ onError: refuse }),
    silentHook: scripted({ onError: () => new Promise(() => undefined) }),
    session: scripted(middleware.options),
    skips: scripted({ retry: { maxAttempts: 1 }, aroundStep: () => undefined }),
    swallows: scripted({ aroundStep: (next) => next().catch(() => undefined) }),
    earlier: restate.handlers.handler({ metadata: { "library.order": "2" } }, (context) =>
      script(stet.extend(context)),
    ),
    remind: async () => seeSecond(),
    marks: stet.handler(
      { retry: { maxAttempts: 1 }, onFailure: (context: Context) => script(context) },
      refuse,
    ),
    cut: stet.handler({ retry: { maxAttempts: 3 }, onFailure: mark }, (context: Context) =>
      script(context),
    ),
    hooked: stet.handler(
      {
        onFailure: mark,
        options: {
          hooks: [() => ({ interceptor: { handler: (next) => next().finally(refuse) } })],
        },
      },
      (context: Context) => script(context),
    ),
    strict: stet.handler(
      { input: z.object({ to: z.string() }), onError, onFailure: seeInput },
      refuse,
    ),
    empty: stet.handler({ onFailure: seeInput }, refuse),
    parsed: stet.handler(
      { input: z.object({ to: z.string().default("ada") }), onFailure: seeInput },
      (_, mail) => {
        mail.to = "changed";
        return refuse();
      },
    ),
    bytes: stet.handler({ options: { serde: restate.serde.binary }, onFailure: seeInput }, refuse),
  },
});
const flow = stet.workflow({
  name: "Flow",
  handlers: { run: stet.handler({ onFailure: seeInput }, refuse) },
});
const limited = stet.object({
  name: "Limited",
  scope: "none",
  metadata: { "stet.limit": "own/{key}", "stet.cost": "tokens={header.x-tokens}" },
  handlers: { job: stet.handler({ onFailure: mark }, refuse) },
});
const item = stet.task({ name: "Item", scope: "none", onFailure: seeInput }, refuse);
const forgotten = stet.task(
  { name: "Forgotten", scope: "none", options: { idempotencyRetention: 0 } },
  async () => 1,
);

beforeAll(async () => {
  const services = [webhooks, jobs, flow, limited, item, forgotten];
  const fates = ({ text }: { text: string }) => {
    if (!lost?.test(text)) return "arrives";
    lost = undefined;
    return "is-lost";
  };
  server = await TestServer.start({ services, fates, alwaysReplay: true, logger: () => undefined });
});
afterAll(() => server.stop());
beforeEach(() => {
  server.time.stop();
  startMs = server.time.now().getTime();
  seen = [];
});

const client = () => connect({ url: server.baseUrl() });
const service = () => client().service<typeof jobs>("Jobs");

/** Returns the status of the call three hours later. */
async function play(handler: string, job: typeof script) {
  script = job;
  const sent = await service().send[handler as "plain"]();
  await server.time.advance("3h");
  return { id: sent.invocationId, ...(await client().invocation(sent).status()) };
}

test("the guide's job has three attempts in 45 s, and then marks its row", async () => {
  await client().service<typeof webhooks>("Webhooks").send.deliver("hook-7");
  await server.time.advance("3h");

  expect(seen).toEqual([0, 15, 45, "hook-7", "down"]);
});

test.each([
  ["nine", [0, 15, 45, 105, 225, 465, 945, 1_545, 2_145]],
  ["hourly", [0, 3_600, 7_200]],
  ["capped", [0, 15, 35]],
])("a step and the code of the job %s run at the seconds %j", async (handler, seconds) => {
  await play(handler, async () => fail());
  startMs = server.time.now().getTime();
  await play(handler, (context) => context.step("post", fail));

  expect(seen).toEqual([...seconds, ...seconds]);
});

test("the delay of a RetryableError wins, and its attempts count", async () => {
  await play("three", async () => {
    seeSecond();
    throw new stet.RetryableError("later", { retryAfter: { seconds: 7 } });
  });

  expect(seen).toEqual([0, 7, 14]);
});

test("a step's own first delay may exceed the default of the longest", async () => {
  const options = { initialRetryInterval: { hours: 1 } };

  await play("three", (context) => context.step("post", fail, options));

  expect(seen).toEqual([0, 3_600, 7_200]);
});

test("without retry, onError gets the numbers of the call's attempts", async () => {
  await play("counted", async () => seen.length >= 3 || Promise.reject(new Error("down")));

  expect(seen).toEqual([1, 2, 3]);
});

test("a step's own number of attempts keeps the delays of its job", async () => {
  await play("nine", (context) => context.step("post", fail, { maxRetryAttempts: 3 }));

  expect(seen).toEqual([0, 15, 45]);
});

test("a plain run warns of an unknown option, and runs", async () => {
  using log = vi.spyOn(console, "warn").mockReturnValue();

  await play("three", (context) => context.run("post", seeSecond, { retries: 3 } as object));

  expect(seen).toEqual([0]);
  expect(log).toHaveBeenCalledWith(expect.stringMatching(/"retries".*maxRetryAttempts/));
});

test("a plain run keeps its own retry options", async () => {
  await play("three", (context) => context.run("post", fail, { maxRetryAttempts: 2 }));

  expect(seen).toEqual([0, 0]);
});

test("a plain run that makes up for a failed one has its own attempts", async () => {
  await play("three", (context) =>
    context.run("ship", fail).catch(() => context.run("refund", fail)),
  );

  expect(seen).toEqual([0, 15, 45, 45, 60, 90]);
});

test("a plain run whose result cannot be recorded is not repeated", async () => {
  const status = await play("three", (context) => context.run("pay", () => seeSecond() ?? 1n));

  expect([seen, status.state]).toEqual([[0], "failed"]);
});

test("a plain run with only a delay of its own keeps the bound of its job", async () => {
  await play("three", (context) => context.run("post", fail, { initialRetryInterval: 5 }));

  expect(seen).toEqual([0, 15, 45]);
});

test.each([fail, seeSecond])("onFailure follows a hook's terminal error: %#", async (job) => {
  await play("hooked", async () => job());

  expect(seen).toEqual([0, "marked"]);
});

test.each([
  ["full", "--rate 1/1m --max-waiting 0"],
  ["slow", "--rate 1/1m --max-wait 1s"],
  ["spent", "--budget 1/1d --when-spent refuse"],
  ["costly", "--budget 150tokens/1d --when-spent refuse"],
])("the limit %s, with %s, refuses no onFailure", async (name, rule) => {
  const set = `rules set own/${name} ${rule} --admin ${server.adminAPIBaseUrl()}`;
  expect(await runCommand(set)).toMatchObject({ exitCode: 0 });
  const url = `${server.baseUrl()}/Limited/${name}/job/send`;

  await fetch(url, { method: "POST", headers: { "x-tokens": "100" } });
  await server.time.advance("2m");

  expect(seen).toEqual(["marked"]);
});

test("a PauseError in the last attempt pauses the call, and the client tells that", async () => {
  const error = new restate.PauseError("look at this");

  const status = await play("once", (context) => context.run(() => Promise.reject(error)));

  expect(seen).toEqual([error, false]);
  expect(status).toMatchObject({ state: "running", paused: true });
});

test.each(["step", "code"])(
  "without retry, a %s is retried, and its causes are recorded",
  async (place) => {
    const error = new Error("fetch failed", { cause: new Error("refused") });
    const action = async () => seen.length >= 8 || Promise.reject(error);

    const { id, state } = await play("watched", (context) =>
      place === "step" ? context.step("post", action) : action(),
    );

    const journal = await fetch(`${server.adminAPIBaseUrl()}/stet/invocations/${id}/journal`);
    expect(await journal.text()).toContain("fetch failed\\nCaused by: Error: refused");
    expect([state, ...seen]).toEqual(["succeeded", ...Array(4).fill([error, false]).flat()]);
  },
);

test.each([
  ["an error", new Error("gone"), [0, 15, 45]],
  ["a terminal error", new stet.TerminalError("gone"), [0]],
])("%s before a recorded step fails the job within its bound", async (_, gone, seconds) => {
  let isDeleted = false;

  const { error } = await play("cut", async (context) => {
    if (isDeleted) {
      seeSecond();
      throw gone;
    }
    await context.step("first", () => (isDeleted = true));
  });

  expect([error?.message, ...seen]).toEqual(["gone", ...seconds, "marked"]);
});

test("a failed step has the user's frames in the journal, and not in its error", async () => {
  const { id } = await play("three", (context) =>
    context.step("post", fail).catch(({ metadata }) => see({ ...metadata })),
  );

  const journal = await fetch(`${server.adminAPIBaseUrl()}/stet/invocations/${id}/journal`);
  const stack = expect.stringMatching(/^Error: down\n.*failures\.test\.ts/);
  expect(await journal.json()).toMatchObject({ steps: { failures: Array(3).fill({ stack }) } });
  expect(seen.at(-1)).toEqual({});
});

test.each(["{", '{"to":1}'])("onError gets the refusal of the input %s", async (body) => {
  const headers = { "content-type": "application/json" };

  await fetch(`${server.baseUrl()}/Jobs/strict/send`, { method: "POST", headers, body });
  await server.time.advance("1m");

  expect(seen).toMatchObject([{ code: 400 }, true]);
});

test("onError gets the provider's own error, which Stet does not record", async () => {
  const error = new Error("secret");
  const options = { classifyError: () => "hopeless" as const };

  const status = await play("once", (context) =>
    context.step("ask", () => Promise.reject(error), options),
  );

  expect(seen).toEqual([error, true]);
  expect(status.error).toEqual({ code: 400, message: "The provider refuses this request" });
});

test.each(["brokenHook", "silentHook"] as const)(
  "%s leaves the job its own error",
  async (name) => {
    using _log = vi.spyOn(console, "warn").mockReturnValue();
    server.time.run();
    script = () => Promise.reject(new stet.TerminalError("its own"));

    await expect(service().call[name]()).rejects.toThrow("its own");
  },
);

test("the guide's middleware gives a step its transaction", async () => {
  await play("session", (context) =>
    context.step("read", () => see(middleware.transactions.getStore())),
  );

  expect(seen).toEqual([{ id: 7 }]);
});

test.each([
  ["skips", "aroundStep has not called next()"],
  ["swallows", "refused"],
])("a middleware that %s cannot make a step succeed", async (handler, message) => {
  const { error } = await play(handler, (context) => context.step("post", refuse));

  expect(error?.message).toBe(message);
});

test("onFailure is retried beyond the bound of its job", async () => {
  await play("marks", (context) =>
    context.step("mark", () => (seen.length < 3 ? fail() : see("marked"))),
  );

  expect(seen.slice(3)).toEqual(["marked"]);
});

test.each<[string, string | Uint8Array<ArrayBuffer> | undefined, unknown[]]>([
  ["Jobs/empty", undefined, ["acme", undefined]],
  ["Jobs/parsed", "{}", ["acme", { to: "ada" }]],
  ["Jobs/parsed", '{"to":1}', []],
  ["Jobs/bytes", Uint8Array.of(255, 0), ["acme", Uint8Array.of(255, 0)]],
  ["Flow/a/run", '"größer"', ["acme", "größer"]],
  ["Jobs/empty_onFailure", '{"input":"1"}', []],
])("after %s with %s, onFailure has got %j", async (path, body, expected) => {
  const type = typeof body === "string" ? "application/json" : "application/octet-stream";
  const content = body === undefined ? {} : { body, headers: { "content-type": type } };

  await fetch(`${server.baseUrl()}/restate/scope/acme/send/${path}`, {
    method: "POST",
    ...content,
  });
  await server.time.advance("1m");

  expect(seen).toEqual(expected);
});

const down = () => Promise.reject(new Error("down"));

test.each<[string, typeof script]>([
  ["run", (context) => context.run("post", down, { maxRetryAttempts: 1 })],
  ["step", (context) => context.step("post", down, { maxRetryDuration: 0 })],
])("a %s that the SDK ends is reported as final when it fails the job", async (_, job) => {
  await play("watched", job);

  expect(seen.slice(-2)).toMatchObject([{ message: "down" }, true]);
});

test.each<[string, typeof script]>([
  ["code fails", down],
  ["step fails", (context) => context.step("post", down)],
  ["code gives up", refuse],
])("a job whose %s ends with one message, which no cut can part", async (_, job) => {
  lost = /^the (send .*|result|end) of Jobs\/cut$/;

  const { state } = await play("cut", job);

  expect([state, lost !== undefined, ...seen]).toEqual(["failed", true, "marked"]);
  lost = undefined;
});

test.each<[object, number]>([
  [{ errorCode: -32_602 }, 500],
  [{ errorCode: "ENOENT" }, 500],
  [{ errorCode: 65_535 }, 65_535],
  [{ errorCode: 404, metadata: { row: 7 } }, 404],
])("a terminal error with %j fails the job with the code %i", async (options, code) => {
  const { error } = await play("cut", () => Promise.reject(new stet.TerminalError("no", options)));

  expect([error?.code, ...seen]).toEqual([code, "marked"]);
  const giveUp = () => {
    see("ran");
    return Promise.reject(new stet.TerminalError("no", options));
  };
  const outside = await play("plain", giveUp);
  const inside = await play("plain", (context) => context.step("post", giveUp));
  expect([outside.error?.code, inside.error?.code]).toEqual([code, code]);
  expect(seen).toEqual(["marked", "ran", "ran"]);
});

test("a job whose input is too large for onFailure is paused, and does not run again", async () => {
  script = () => {
    see("ran");
    return refuse();
  };
  const [headers, body] = [{ "content-type": "application/json" }, `"${'\\"'.repeat(9e6)}"`];

  const sent = await fetch(`${server.baseUrl()}/Jobs/cut/send`, { method: "POST", headers, body });
  await server.time.advance("3s");

  const status = await client()
    .invocation((await sent.json()) as { invocationId: string })
    .status();
  expect([status.paused, ...seen]).toEqual([true, "ran"]);
});

test("until the upgrade is finished, a job with onFailure does not start", async () => {
  const format = vi.spyOn(DataDirectory.prototype, "formatVersion", "get").mockReturnValue(7);
  onTestFinished(() => format.mockRestore());
  const logged: unknown[] = [];
  script = async () => see("ran");
  await using old = await TestServer.start({
    services: [jobs],
    logger: (...parts: unknown[]) => void logged.push(...parts.slice(1)),
  });

  await connect({ url: old.baseUrl() }).service<typeof jobs>("Jobs").send.cut();
  await old.time.advance("3s");

  expect([seen, logged.join()]).toEqual([[], expect.stringContaining("finish-upgrade")]);
});

const download = () => {
  see("paid");
  return "x".repeat(34e6);
};

test.each<[string, string, typeof script]>([
  ["step", "plain", (context) => context.step("download", download)],
  ["bounded step", "cut", (context) => context.step("download", download)],
  ["job", "plain", async () => download()],
])("a %s whose result is too large is paused, and is not paid again", async (_, name, given) => {
  script = given;

  const sent = await fetch(`${server.baseUrl()}/Jobs/${name}/send`, { method: "POST" });
  await server.time.advance("3s");

  const status = await client()
    .invocation((await sent.json()) as { invocationId: string })
    .status();
  expect([status.paused, ...seen]).toEqual([true, "paid"]);
});

test("a policy that kills ends a call at its first result that is too large", async () => {
  const { error } = await play("kills", (context) => context.step("download", download));

  expect([error?.message, ...seen]).toEqual([expect.stringContaining("larger than"), "paid"]);
});

test("a step warns once of each type of result that JSON empties", async () => {
  using warn = vi.spyOn(console, "warn").mockImplementation(() => undefined);
  const serde = { serialize: () => new Uint8Array(), deserialize: () => new Set() };
  const headers = new Proxy<Record<string, string>>(
    {},
    { get: (all, name: string) => all[name.toLowerCase()] },
  );
  const tagged = Object.create(Object.defineProperty({}, Symbol.toStringTag, { get: fail }));

  const { error } = await play("plain", async (context) => {
    await context.step("proxy", () => headers);
    await context.stream("a").run("getter", () => tagged);
    await context.step("bytes", () => new Response("a").arrayBuffer());
    await context.step("again", () => new ArrayBuffer(1));
    await context.stream("a").run("response", () => new Response("a"));
    await context.step("own", () => new Set(), { serde });
    for (const value of [
      null,
      "a",
      Object.create(null),
      Object.assign(new Map(), { toJSON: () => [] }),
    ])
      await context.step("kept", () => value);
  });

  expect(error).toBeUndefined();
  expect(warn.mock.calls.flat()).toEqual([
    expect.stringContaining('"bytes" has returned the type ArrayBuffer'),
    expect.stringContaining('"response" has returned the type Response'),
  ]);
});

test("everyCrash finds what a job does outside steps before it fails", async () => {
  script = () => {
    see("mail");
    return refuse();
  };

  const checked = everyCrash({ services: [jobs] }, async (own) => {
    seen = [];
    const { call } = connect({ url: own.baseUrl() }).service<typeof jobs>("Jobs");
    await expect(call.three()).rejects.toThrow("refused");
    expect(seen).toEqual(["mail"]);
  });

  await expect(checked).rejects.toThrow("Interrupted when the failure of Jobs/three was");
});

test("a failed item of a fan-out runs the task's onFailure", async () => {
  await play("plain", (context) => context.fanOut(item, ["a"]));

  expect(seen).toEqual([undefined, "a"]);
});

test("a fan-out says that an item with an expired result may have succeeded", async () => {
  await play("plain", async (context) => {
    see(...(await context.fanOut(forgotten, Array(33).fill(null), { concurrency: 31 })));
  });

  const error = { code: 404, message: expect.stringContaining("may have succeeded") };
  expect(seen).toContainEqual({ ok: false, error });
});

test("a fan-out's part replays the result that 0.6.0 has written for an expired item", async () => {
  lost = /the end of Jobs.earlier/;

  const { state } = await play("earlier", async (context) => {
    const call = { service: "Forgotten", method: "item", parameter: new Uint8Array() };
    const id = await context.genericSend({ ...call, idempotencyKey: "gone" }).invocationId;
    await context.sleep({ minutes: 1 });
    const part = { total: 1, concurrency: 1, progress: null, root: null, first: 1, failed: 0 };
    if (lost === undefined)
      return runPart(context, "Forgotten", { ...part, bytes: 0, running: [[0, id]], items: [] });
    const message = await context.attach(id).catch((error: Error) => error.message);
    return { running: [], bytes: 0, outcomes: [[0, message, 404]] };
  });

  expect([state, lost]).toEqual(["succeeded", undefined]);
});

test("a finished step is paid once, although a slow replay releases its permit", async () => {
  await advanceToNextMonth(server);
  server.time.run();
  lost = /stet.limits.release/;
  script = async (context) => {
    if (lost === undefined) await pause(500);
    await context.step("ask", () => see("asked"), { limit: paid, cost: { tokens: 59.5 } });
    return (await context.budget(paid, "tokens"))?.left;
  };

  const left = await service().call.plain();

  expect([left, lost, ...seen]).toEqual([940, undefined, "asked"]);
});

test("a sleep and a send end at their times, also if those are replayed later", async () => {
  const { state } = await play("plain", async (context) => {
    const at = new Date(startMs + 60_000);
    context.serviceSendClient(jobs).remind(stet.sendOptions({ at }));
    await context.sleep(await context.step("plan", () => new Date(startMs + 90_000)));
    seeSecond();
  });

  expect([state, ...seen]).toEqual(["succeeded", 60, 90]);
});

test("the app finds and cancels a delayed call by its key, and another tenant does not", async () => {
  const { send, find } = client().tenant("acme").service<typeof jobs>("Jobs");
  await send.remind(undefined, { idempotencyKey: "team 7", delay: { minutes: 1 } });
  await send.remind(undefined, { idempotencyKey: "team 8", delay: { minutes: 2 } });
  const foreign = client().tenant("other").service<typeof jobs>("Jobs").find.remind("team 8");

  expect(await find.remind("team 7").status()).toEqual({ state: "pending" });
  await find.remind("team 7").cancel();
  await expect(foreign.cancel()).rejects.toMatchObject({ kind: "not-found" });
  await server.time.advance("1h");

  expect(seen).toEqual([120]);
});
