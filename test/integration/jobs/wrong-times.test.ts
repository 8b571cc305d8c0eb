// Times that a program without a compiler may pass, in the time of a test server.
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import * as stet from "#libraries/handlers/index";
import { connect } from "#libraries/page/index";
import { TestServer } from "#libraries/testing/index";

type Context = stet.Context<string | undefined>;

let seen: number[];
let startMs: number;
let script: (context: Context) => Promise<unknown>;
let server: TestServer;

const seeSecond = () => void seen.push(Math.round((Date.now() - startMs) / 1_000));
const scripted = (context: Context) => script(context);
const jobs = stet.service({
  name: "Jobs",
  scope: "none",
  handlers: {
    three: stet.handler({ retry: { maxAttempts: 3 } }, scripted),
    kills: stet.handler(
      { options: { retryPolicy: { maxAttempts: 5, onMaxAttempts: "kill" } } },
      scripted,
    ),
    remind: async () => seeSecond(),
  },
});

beforeAll(async () => {
  server = await TestServer.start({
    services: [jobs],
    alwaysReplay: true,
    logger: () => undefined,
  });
});
afterAll(() => server.stop());
beforeEach(() => {
  server.time.stop();
  startMs = server.time.now().getTime();
  seen = [];
});

/** Returns the status of the call three hours later. */
async function play(handler: "three" | "kills", job: typeof script) {
  script = job;
  const client = connect({ url: server.baseUrl() });
  const sent = await client.service<typeof jobs>("Jobs").send[handler]();
  await server.time.advance("3h");
  return client.invocation(sent).status();
}

/** Each runs an action in a way that has its own path to the SDK. */
const WAYS = {
  step: (context: Context, action: () => never, options = {}) => context.step("a", action, options),
  run: (context: Context, action: () => never, options = {}) => context.run("a", action, options),
  code: async (_: Context, action: () => never) => action(),
};

test.each(
  Object.entries(WAYS).flatMap(([name, way]) =>
    [new Date(0), "30", -5_000].map((retryAfter) => ({ name, way, retryAfter })),
  ),
)("a $name ignores the retryAfter $retryAfter", async ({ way, retryAfter }) => {
  const post = () => {
    seeSecond();
    throw new stet.RetryableError("later", { retryAfter: retryAfter as never });
  };

  await play("three", (context) => way(context, post));
  const underRetry = seen.splice(0);
  // Only the policy counts here, and it counts no failure that has named a delay.
  await play("kills", (context) => way(context, post));

  expect([underRetry, seen.length]).toEqual([[0, 15, 45], 5]);
});

test.each(
  (["step", "run"] as const).flatMap((way) =>
    (
      [
        [{ maxRetryDuration: "1h" }, 1],
        [{ maxRetryDuration: "1h", initialRetryInterval: { minutes: 5 } }, 1],
        [{ maxRetryDuration: new Date(0) }, 1],
        [{ maxRetryDuration: { minutes: Number.NaN } }, 1],
        [{ maxRetryDuration: { hours: 1, mins: 30 } }, 8],
        [{ initialRetryInterval: "30s" }, 5],
        [{ initialRetryInterval: -5_000 }, 5],
        [{ maxRetryDuration: -5_000 }, 1],
        [{ maxRetryDuration: Infinity }, 8],
        [{ maxRetryDuration: { days: Infinity } }, 8],
        [{ maxRetryInterval: Infinity }, 8],
      ] as const
    ).map(([options, runs]) => ({ way, options, runs })),
  ),
)("a $way with $options ends after $runs runs", async ({ way, options, runs }) => {
  // The policy kills after five attempts, and the eighth run is the last in any case.
  const post = () => {
    seeSecond();
    throw seen.length < 8 ? new Error("down") : new stet.TerminalError("refused");
  };

  const { state } = await play("kills", (context) => WAYS[way](context, post, options));

  expect([state, seen.length]).toEqual(["failed", runs]);
});

test("a run waits for the readable part of a retryAfter", async () => {
  const post = () => {
    seeSecond();
    throw new stet.RetryableError("later", { retryAfter: { minutes: 2, secs: 5 } as never });
  };

  await play("three", (context) => context.run("a", post));

  expect(seen).toEqual([0, 120, 240]);
});

test("a run takes the options that it inherits, as in the SDK", async () => {
  const post = () => {
    seeSecond();
    throw new Error("down");
  };
  const options = Object.create({ maxRetryAttempts: 1 });

  const { state } = await play("kills", (context) => context.run("a", post, options));

  expect([state, seen]).toEqual(["failed", [0]]);
});

test.each<[string, (context: Context, time: never) => Promise<unknown>]>([
  ["sleep", (context, time) => context.sleep(time)],
  ["timeout", (context, timeout) => context.step("post", seeSecond, { timeout })],
  [
    "send",
    async (context, delay) => context.serviceSendClient(jobs).remind(stet.rpc.sendOpts({ delay })),
  ],
  ["forgotten await", (context) => context.sleep(context.step("wait", () => 5) as never)],
])("a %s without a duration fails the job, and is not over at once", async (_, wait) => {
  const time = Temporal.Instant.from("2100-01-01T00:00Z") as never;

  const status = await play("three", (context) => wait(context, time).then(seeSecond));

  expect(JSON.stringify(status)).toMatch(/needs a duration|no valid timeout/);
  expect(seen).toEqual([]);
});
