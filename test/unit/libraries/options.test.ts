// Each function that takes options names the known ones when it gets another. Python has the same.
import type { Context } from "@restatedev/restate-sdk";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { durationMs } from "#libraries/client/duration";
import { clusterFetch, ingest, streamOf } from "#libraries/client/index";
import { serveGrpc } from "#libraries/endpoint/index";
import * as stet from "#libraries/handlers/index";
import { sleepDuration } from "#libraries/handlers/times";
import { expressRoute, honoRoute, nextRoute } from "#libraries/mount/index";
import { chatTransport, connect, follow } from "#libraries/page/index";
import { serve } from "#libraries/serve/index";
import { startTestServer } from "#libraries/test-client/index";

/** A row has a name, an option that the message has to name, and a use with more options. */
type Row = [name: string, known: string, use: (more: object) => unknown];

const url = "http://127.0.0.1:9";
const job = async () => undefined;
const minute = { minutes: 1 };
const service = (more: object) => stet.service({ name: "A", handlers: { job }, ...more });
const object = (more: object) => stet.object({ name: "A", handlers: { job }, ...more });
const workflow = (more: object) => stet.workflow({ name: "A", handlers: { run: job }, ...more });
const handler = (more: object) => service({ handlers: { job: stet.handler(more as never, job) } });
const task = (more: object) => stet.task({ name: "T", ...more }, job);
const context = () => stet.extend({ request: () => ({}) } as unknown as Context);
const stream = () => context().stream("a");
const client = () => connect({ url }).service<ReturnType<typeof service>>("A");
const sent = () => connect({ url }).invocation("inv_1");

const REFUSED: Row[] = [
  ["service", "handlers", service],
  ["object", "index", object],
  ["workflow", "retry", workflow],
  ["handler", "onFailure", handler],
  ["shared", "input", (more) => object({ handlers: { job: stet.shared(more as never, job) } })],
  ["task", "onFailure", task],
  ["metadata", "scope", (more) => stet.metadata(more as never)],
  ["handlerMetadata", "tool", (more) => stet.handlerMetadata()(more as never)],
  ["retry", "maxInterval", (more) => handler({ retry: { maxAttempts: 1, ...more } })],
  ["tool", "once", (more) => handler({ tool: { name: "a", ...more } })],
  ["debounce", "quiet", (more) => handler({ debounce: { quiet: minute, ...more } })],
  ["batch", "max", (more) => handler({ batch: more })],
  ["schedule", "zone", (more) => handler({ schedule: { every: minute, ...more } })],
  ["limit", "eachKey", (more) => stet.limit("a", more as never)],
  ["a limit's each", "ownApiKey", (more) => stet.limit("a", { each: more } as never)],
  ["a limit's eachKey", "whenSpent", (more) => stet.limit("a", { eachKey: more } as never)],
  ["step", "serde", (more) => context().step("a", job, more)],
  ["stream.run", "keep", (more) => stream().run("a", job, more)],
  ["stream.create", "ttl", (more) => stream().create(more)],
  ["stream.share", "access", (more) => stream().share(more)],
  ["stream.messages", "orNone", (more) => stream().messages(undefined, more)],
  ["approval", "choices", (more) => context().approval(more as never)],
  ["callback", "parse", (more) => context().callback(more as never)],
  ["fanOut", "progress", (more) => context().fanOut(task({}), [], more)],
  ["sendOptions", "at", (more) => stet.sendOptions(more)],
  ["createToken", "expiresIn", (more) => stet.createToken({ url, token: "a", ...more })],
  ["startTestServer", "settings", (more) => startTestServer({ services: [], ...more })],
];

const services = [service({})];
const plain = { genericCall: job, run: job } as never;
const chat = { send: async () => url, resume: job };
const worker = { services, port: 0, handleSignals: false };
const listener = { port: 0, host: "127.0.0.1" };
const signal = AbortSignal.abort();
const source = { to: "127.0.0.1:9", producer: "a", records: [], signal };

/** These ignored an unknown option in 0.6.0. */
const WARNED: Row[] = [
  ["the SDK's options of a service", "retryPolicy", (options) => service({ options })],
  ["the SDK's options of a handler", "accept", (options) => handler({ options })],
  ["retryPolicy", "onMaxAttempts", (more) => handler({ options: { retryPolicy: more } })],
  ["connect", "tenant", (more) => connect(more)],
  ["call", "idempotencyKey", (more) => client().call.job(undefined, more)],
  ["send", "at", (more) => client().send.job(undefined, more)],
  ["attach", "signal", (more) => sent().attach(more)],
  ["status", "signal", (more) => sent().status(more)],
  ["cancel", "signal", (more) => sent().cancel(more)],
  ["follow", "offset", (more) => follow(url, { signal, ...more }).next()],
  ["chatTransport", "onReconnecting", (more) => chatTransport({ ...chat, ...more })],
  ["nextRoute", "concurrency", (more) => nextRoute({ services, ...more })],
  ["honoRoute", "identityKeys", (more) => honoRoute({ services, ...more })],
  ["expressRoute", "logger", (more) => expressRoute({ services, ...more })],
  ["serve", "workerName", async (more) => (await serve({ ...worker, ...more })).close()],
  [
    "serveGrpc",
    "tls",
    async (more) => (await serveGrpc(job as never, { ...listener, ...more })).close(),
  ],
  ["clusterFetch", "fetch", (more) => clusterFetch({ urls: [url], ...more })],
  ["ingest", "onRetry", (more) => ingest({ ...source, ...more }).catch(() => {})],
  ["streamOf", "url", (more) => streamOf(plain, "a", more)],
];

beforeEach(() => void vi.stubGlobal("fetch", async () => Response.json({ stage: "created" })));
afterEach(() => void vi.unstubAllGlobals());

test.each(REFUSED)("%s refuses an unknown option, and names %s", async (_, known, use) => {
  const used = (async () => use({ nope: 1 }))();

  await expect(used).rejects.toThrow(TypeError);
  await expect(used).rejects.toThrow(new RegExp(`no option "nope". It takes .*\\b${known}\\b`));
});

test.each(WARNED)("%s warns once of an unknown option, and names %s", async (name, known, use) => {
  using log = vi.spyOn(console, "warn").mockReturnValue();
  const warnings = () => log.mock.calls.flat().filter((text) => /unknown option/.test(text));

  await use({});
  expect(warnings()).toEqual([]);
  await use({ unset: undefined, [`no ${name}`]: 1 });
  await use({ [`no ${name}`]: 1 });

  const pattern = new RegExp(`unknown option "no ${name}". It takes .*\\b${known}\\b`);
  expect(warnings()).toEqual([expect.stringMatching(pattern)]);
});

test("a plain streamed step warns of an unknown option", async () => {
  using log = vi.spyOn(console, "warn").mockReturnValue();

  await streamOf(plain, "a")
    .run("a", job, { retries: 3 } as object)
    .catch(() => {});

  expect(log.mock.calls).toEqual([[expect.stringMatching(/"retries".*maxRetryAttempts/)]]);
});

test("a call warns of a time, which only a send takes", async () => {
  using log = vi.spyOn(console, "warn").mockReturnValue();

  await client().call.job(undefined, { at: new Date(0) } as object);

  expect(log.mock.calls).toEqual([[expect.stringContaining('unknown option "at"')]]);
});

test("options that come from data fill neither the log nor the memory", async () => {
  // This copy of the module has not warned yet.
  const copy = new URL("../../../src/libraries/client/options.ts?copy", import.meta.url);
  const { warnOfUnknown } = await import(copy.href);
  using log = vi.spyOn(console, "warn").mockReturnValue();

  for (let count = 0; count < 200; count++) warnOfUnknown({ [count]: 1 }, "A send", "at");

  expect(log).toHaveBeenCalledTimes(100);
});

test("the library exports what a job needs of the SDK", async () => {
  const sdk = await import("@restatedev/restate-sdk");
  const errors = [
    "TerminalError",
    "RetryableError",
    "CancelledError",
    "TimeoutError",
    "PauseError",
  ];

  for (const name of [...errors, "serde", "rpc", "RestatePromise", "InvocationIdParser"]) {
    expect(Reflect.get(stet, name), name).toBe(Reflect.get(sdk, name) ?? "missing");
  }
});

test.each([null, false, "None"])(
  "the scope %j gets a warning that names the known ones",
  (scope) => {
    const warn = vi.spyOn(console, "warn").mockReturnValue();

    service({ scope });

    expect(warn.mock.calls.join()).toMatch(new RegExp(`unknown scope ${scope}. Write .*"none"`));
    warn.mockRestore();
  },
);

/** Like a duration of Luxon, this inherits its units, and has other members of its own. */
const inheriting = (units: object) =>
  Object.assign(Object.create(units), { isLuxonDuration: true });

test.each([
  "14d",
  { day: 14 },
  { weeks: 1, days: 2 },
  { hours: 1, mins: 5 },
  { wait: 5 },
  { until: "2030-01-01" },
  { delay: { days: 1 } },
  { days: Number.NaN },
  Number.NaN,
  inheriting({ weeks: 1, days: 0 }),
  Temporal.Duration.from({ weeks: 1 }),
  Temporal.Instant.from("2030-01-01T00:00Z"),
  Temporal.ZonedDateTime.from("2030-01-01T00:00[UTC]"),
  Temporal.PlainDate.from("2030-01-01"),
  Promise.resolve({ days: 2 }),
  () => ({ days: 2 }),
  5_000n,
  true,
])("a wait of %o is refused", (duration) => {
  expect(() => sleepDuration(duration as never)).toThrow("in days, hours");
  expect(() => stet.sendOptions({ delay: duration as never })).toThrow("in days, hours");
  for (const name of ["idempotencyRetention", "workflowRetention"])
    expect(() => service({ options: { [name]: duration } })).toThrow(`in ${name}, needs`);
});

test("a date is no delay of a send", () => {
  const delay = new Date("2030-01-01") as never;

  expect(() => stet.sendOptions({ delay })).toThrow("The delay of a send needs a duration");
});

test.each([
  [{ minutes: 1, seconds: 30 }, 90_000],
  [Temporal.Duration.from({ minutes: 1, seconds: 30 }), 90_000],
  [{}, 0],
  [{ minutes: 1, secnds: 30 }, Number.NaN],
  [Temporal.Duration.from({ months: 1 }), Number.NaN],
  [Temporal.Instant.from("2030-01-01T00:00Z"), Number.NaN],
  [new Date("2030-01-01"), Number.NaN],
])("an option's duration of %o has %d ms", (duration, ms) => {
  expect(durationMs(duration as never)).toBe(ms);
});

test.each<[string, () => unknown]>([
  ["has no value for days", () => sleepDuration({ days: undefined } as never)],
  ["in abortTimeout, needs", () => service({ options: { abortTimeout: "1h" } })],
  ["in maxInterval, needs", () => service({ options: { retryPolicy: { maxInterval: "1h" } } })],
])("a duration that has worked as zero gets one warning: %s", (text, use) => {
  using warn = vi.spyOn(console, "warn").mockReturnValue();
  sleepDuration({ hours: undefined, minutes: 0 } as never);
  service({ options: { inactivityTimeout: 5, onJournalMismatchErrors: "pause" } });

  use();
  use();

  expect(warn.mock.calls).toEqual([[expect.stringContaining(text)]]);
});

test.each([
  5,
  {},
  { days: 2 },
  { years: 0, days: 2 },
  { days: 2, orderId: 42 },
  { days: 2, orderId: 42n },
  inheriting({ weeks: 0, days: 2 }),
  Temporal.Duration.from({ days: 2 }),
])("a wait of %o stays", (duration) => {
  expect(sleepDuration(duration)).toBe(duration);
});
