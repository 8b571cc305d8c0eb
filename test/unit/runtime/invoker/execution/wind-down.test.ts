import { expect, test, vi } from "vitest";
import type { ActiveInvocation } from "#runtime/invoker/active-invocation";
import type { AttemptStream } from "#runtime/invoker/execution/attempt-stream";
import { type AwaitPeers, WindDown } from "#runtime/invoker/execution/wind-down";
import { stub } from "../../../stub.ts";
import { OBJECT } from "../fake-node.ts";
import { activeWith, fakeTime, ID, MONOTONIC_MS, OTHER_ID, type Some } from "../parts.ts";

const IN_STEP = { isInStep: true };

function running(stream: Some<AttemptStream> = {}, fields: Some<ActiveInvocation> = {}) {
  const silent = {
    isAwaiting: false,
    isInStep: false,
    stepNames: [],
    silentMs: 1_000,
    askToSuspend() {},
  };
  return activeWith({
    phase: "running",
    startedAtMs: MONOTONIC_MS,
    stream: { ...silent, ...stream },
    ...fields,
  });
}

function start(...all: ActiveInvocation[]) {
  const time = fakeTime();
  const heard = { info: vi.fn(), warn: vi.fn(), cutOff: vi.fn(), withdraw: vi.fn() };
  const stopping = new WindDown({
    ...time,
    ...heard,
    logger: stub(heard),
    graceMs: 50,
    invocations: () => all,
  });
  /** The result gets the time that the stop has taken. */
  const stop = (timeoutMs: number, awaitPeers?: AwaitPeers) => {
    const result: { tookMs?: number } = {};
    void stopping
      .run(timeoutMs, awaitPeers)
      .then(() => Object.assign(result, { tookMs: time.elapsedMs() }));
    return result;
  };
  return { ...time, ...heard, stopping, stop, all };
}

test.each<[Some<AttemptStream>, Some<ActiveInvocation>, number]>([
  [{}, {}, 0],
  [{}, { stream: undefined }, 0],
  [{}, { limits: { isMetered: false } }, 0],
  [{}, { limits: { isMetered: true } }, 1],
  [{ isAwaiting: false }, {}, 1],
  [IN_STEP, {}, 1],
  [{ stepNames: ["a"] }, {}, 1],
])("a waiting handler with %j and %j makes %i busy ones", (stream, fields, count) => {
  const { stopping } = start(running({ isAwaiting: true, ...stream }, fields));

  expect(stopping.busy()).toHaveLength(count);
});

test("at the end, all attempts are cut off, and one in a step records why", () => {
  const report = vi.fn();
  const { stopping, cutOff } = start(
    running(IN_STEP, { report }),
    running({}, { report, invocationId: OTHER_ID }),
    activeWith({ report }),
  );

  stopping.cutOffSteps();

  expect(cutOff.mock.calls).toEqual([[ID], [OTHER_ID]]);
  expect(report.mock.calls).toMatchObject([[[{ cause: { documentedCode: "NODE_STOPPED" } }]]]);
});

test.each<[{ tookMs: number; afterMs?: number; fails?: true }[], boolean[]]>([
  [[], [false, true]],
  [[{ tookMs: 1_000 }], [false, false]],
  [[{ tookMs: 1_000, fails: true }], [false, true]],
  [
    [{ tookMs: 1 }, { tookMs: 1_001, fails: true }],
    [true, true],
  ],
  [
    [{ tookMs: 1_001 }, { tookMs: 1, afterMs: 599_999 }],
    [true, true],
  ],
  [
    [{ tookMs: 1_001 }, { tookMs: 1, afterMs: 600_000 }],
    [false, false],
  ],
])("after the attempts %j, the two halves of a stop hold a handler: %j", (attempts, held) => {
  const { stopping, stop, clock, pass } = start();
  for (const { tookMs, afterMs = 0, fails } of attempts) {
    pass(afterMs);
    stopping.noteDuration(
      activeWith({ startedAtMs: clock.monotonicMs() - tookMs }),
      fails ? undefined : true,
    );
  }
  expect(stopping.holds(activeWith())).toBe(false);

  stop(10_000);

  const seen = [5_000, 1].map((durationMs) => {
    pass(durationMs);
    return stopping.holds(activeWith());
  });
  expect(seen).toEqual(held);
});

test("slow handlers leave the queue first, and the others once no peer needs them", async () => {
  const [slow, other] = [
    activeWith({ phase: "ready" }),
    activeWith({ phase: "ready", target: OBJECT }),
  ];
  const { stop, withdraw, passSlowly } = start(
    running({ isAwaiting: true }, { startedAtMs: 0 }),
    slow,
    other,
  );
  const peers = Promise.withResolvers<void>();
  const awaitPeers = vi.fn(() => peers.promise);
  stop(10_000, awaitPeers);
  await passSlowly(0);
  expect([withdraw.mock.calls, awaitPeers.mock.calls]).toEqual([
    [[slow]],
    [[MONOTONIC_MS + 8_000]],
  ]);

  peers.resolve();
  await passSlowly(0);

  expect(withdraw).toHaveBeenLastCalledWith(other);
});

test.each<[number, Some<AttemptStream>, number, number]>([
  [1, { isAwaiting: true }, 50, 0],
  [1, {}, 100, 0],
  [1_000, {}, 120, 0],
  [1, { silentMs: 999 }, 200, 1],
  [1, IN_STEP, 200, 1],
])(
  "a stop of 200 ms waits for %i handlers with %j for %i ms, in two rounds",
  async (length, stream, tookMs, warnings) => {
    const { stop, passSlowly, warn } = start(...Array.from({ length }, () => running(stream)));

    const result = stop(200);
    await passSlowly(250, 10);

    expect([result, warn.mock.calls.length]).toEqual([{ tookMs }, warnings]);
  },
);

test("a round ends with its attempts, and further ones wait for later steps", async () => {
  const active = running(IN_STEP);
  const { stop, passSlowly, stopping } = start(active, activeWith());
  const result = stop(10_000);

  for (const stream of [running(IN_STEP).stream, running(IN_STEP).stream, undefined]) {
    active.stream = stream;
    await passSlowly(10);
    expect(stopping.holds(active)).toBe(true);
  }

  expect(result).toEqual({ tookMs: 30 });
});

test.each([
  [20, 20],
  [100, 50],
])("an attempt that starts for %i ms holds up the last round for %i", async (startMs, tookMs) => {
  const active = activeWith({ phase: "starting" });
  const { stop, passSlowly } = start(active);
  const result = stop(10_000);

  await passSlowly(startMs - 10, 10);
  active.phase = "over";
  await passSlowly(10, 10);

  expect(result).toEqual({ tookMs });
});

test("a stop withholds messages after five seconds", async () => {
  const askToSuspend = vi.fn();
  const { stop, passSlowly } = start(running({ ...IN_STEP, askToSuspend }));

  stop(60_000);
  await passSlowly(4_990);
  await passSlowly(10);

  expect(askToSuspend.mock.calls.map(([{ withholds }]) => withholds)).toEqual([false, false, true]);
});

test("the log names ten calls with ten steps, after a second and then every ten", async () => {
  const stepNames = ["x".repeat(102), ...Array(10).fill("a")];
  const { stop, passSlowly, info } = start(
    ...Array.from({ length: 11 }, () => running({ ...IN_STEP, stepNames })),
  );

  stop(60_000);
  await passSlowly(12_000, 500);

  const line = `inv_a Svc/h "${"x".repeat(100)}… (2 more characters)"${' "a"'.repeat(9)}`;
  expect(info.mock.calls.map(([, fields]) => fields)).toEqual(
    [59_000, 49_000].map((leftMs) => ({
      leftMs,
      invocationCount: 11,
      invocations: Array(10).fill(line),
    })),
  );
});
