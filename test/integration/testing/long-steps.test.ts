// The heartbeats and numbers of steps, in a test server with the default timeouts.
import { setTimeout as sleep } from "node:timers/promises";
import { PauseError } from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "#fixtures/eventually";
import * as stet from "#libraries/handlers/index";
import { TestServer } from "#libraries/testing/index";
import { askAdmin } from "../../compat/kafka/admin-calls.ts";
import { transcribe, transcribed } from "./library-manual.ts";

let script: (context: stet.Context<string | undefined>) => Promise<unknown>;
const logged: unknown[] = [];
const worker = stet.service({ name: "Worker", handlers: { play: (context) => script(context) } });

let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start({
    services: [worker],
    hangsAfter: "100ms",
    settings: { STET_DEFAULT_RETRY_POLICY__INITIAL_INTERVAL: "1ms" },
    logger: (_, message) => void logged.push(message),
  });
});
afterAll(() => server.stop());

async function play(given: typeof script): Promise<unknown> {
  script = given;
  return await server.client(worker, { scope: "acme" }).play();
}

/** Returns an action that makes progress whenever the test's time has moved, for half an hour. */
function halfAnHour<Run extends Required<stet.StepRun>>(show: (run: Run) => Promise<unknown>) {
  const work = { starts: 0, shownAtMs: 0, action };
  async function action(run: Run): Promise<number> {
    work.starts++;
    for (const endMs = Date.now() + 30 * 60_000; Date.now() < endMs; await sleep(10)) {
      const nowMs = Date.now();
      await show(run);
      work.shownAtMs = nowMs;
    }
    return run.attempt;
  }
  return work;
}

async function passHalfAnHour(work: { readonly shownAtMs: number }): Promise<void> {
  for (let count = 0; count < 3; count++) {
    const nowMs = server.time.now().getTime();
    await eventually(() => expect(work.shownAtMs).toBeGreaterThanOrEqual(nowMs));
    await server.time.advance("10m");
  }
}

test("a step that beats lasts for half an hour, with few requests", async () => {
  const sent = vi.spyOn(globalThis, "fetch");
  onTestFinished(() => sent.mockRestore());
  const beats = () =>
    sent.mock.calls.flatMap(([url], index) =>
      `${url}`.endsWith("/stet.heartbeat") ? [sent.mock.results[index]?.value] : [],
    );
  const work = halfAnHour(({ heartbeat }) => {
    for (let count = 0; count < 1_000; count++) heartbeat();
    return Promise.all(beats());
  });

  const result = play((context) => context.step("work", work.action));
  await passHalfAnHour(work);

  expect([await result, work.starts]).toEqual([1, 1]);
  expect(beats().length).toBeLessThan(50);
});

test("a step that streams lasts for half an hour", async () => {
  const work = halfAnHour(({ append, flush }: Required<stet.Draft<string>>) => {
    append("word");
    return flush();
  });

  const result = play((context) => context.stream("words").run("work", work.action));
  await passHalfAnHour(work);

  expect([await result, work.starts]).toEqual([1, 1]);
});

test("heartbeats that reach no ingress are logged, and fail no step", async () => {
  vi.stubEnv("STET_INGRESS_URL", server.adminAPIBaseUrl());
  onTestFinished(() => void vi.unstubAllEnvs());
  const warnings = () =>
    logged.filter((line) => /heartbeat has failed.*Check STET/.test(`${line}`));
  const ask = async ({ heartbeat, attempt }: Required<stet.StepRun>) => {
    for (; warnings().length === 0; await sleep(10)) heartbeat();
    return attempt;
  };

  expect(await play((context) => context.step("ask", ask))).toBe(1);
});

test.each([{}, { maxRetryAttempts: 3 }])("a step with %o learns its number", async (options) => {
  const numbers: number[] = [];
  const ask = ({ attempt }: Required<stet.StepRun>) => {
    if (numbers.push(attempt) % 3 !== 0) throw new Error("no model");
  };

  await play((context) => context.step("ask", ask, options));
  await play((context) => context.stream("asked").run("ask", ask, options));

  expect(numbers).toEqual([1, 2, 3, 1, 2, 3]);
});

test("the manual's step changes to another provider", async () => {
  await play((context) => transcribe(context, ["one", "two"]));

  expect(transcribed).toEqual(["one", "two"]);
});

test("a step that records its retries still lets a PauseError pause its call", async () => {
  let starts = 0;
  const pause = () => {
    starts++;
    throw new PauseError("ask an operator");
  };
  script = (context) => context.step("work", pause, { maxRetryAttempts: 3 });

  const sent = await server.ingress.scope("acme").serviceSendClient(worker).play();

  const view = () =>
    askAdmin(server.adminAPIBaseUrl(), `GET /stet/invocations/${sent.invocationId}`);
  await expect.poll(view).toMatchObject({ state: "paused" });
  expect(starts).toBe(1);
});
