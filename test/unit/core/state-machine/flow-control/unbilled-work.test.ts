// Method: records are applied directly to the partition of the calls and to the coordinator.
import { describe, expect, test } from "vitest";
import {
  type AttemptEvent,
  type AttemptFailureReport,
  CANCELED,
  failureOf,
} from "#core/model/index";
import type { LimitRule } from "#core/state-machine/index";
import { ASK, acquire, daily, failed, STARTED, stepPermit, tokens } from "#fixtures/limit-events";
import { LimitPartitions, limitRule, permitCall } from "#fixtures/limit-partitions";
import { effectsOf, repliesOf } from "#fixtures/partition";
import { command, END, local, output, PIN, run, runResult } from "#fixtures/partition-commands";

const HOUR_MS = 3_600_000;
const ORDERED = { ...PIN, libraryOrder: "2" };
const BUDGET = limitRule("m", { budgets: daily(100), backOffOn: ["429"] });
const OPERATION = { invocationId: local("a"), requestId: undefined };
const CANCEL = { kind: "cancel-invocation", ...OPERATION } as const;
const RESUME = { kind: "resume-invocation", ...OPERATION, pinChange: { kind: "keep" } } as const;
const CANCELLED = command({ kind: "output", result: { kind: "failure", failure: CANCELED } });

async function open(rule: LimitRule, isolatesFailures = true) {
  const world = await LimitPartitions.open([rule]);
  await world.setRules([rule], { isolatesFailures });
  return world;
}

const spent = (world: LimitPartitions) =>
  world.home.read(({ limits }) => limits.meters.get("m")?.budgets[0]?.spent);

function release(used?: number): AttemptEvent {
  const amounts = used === undefined ? [] : tokens(used);
  return permitCall({ kind: "release", permit: `${local("a")}.1`, used: amounts }, 101, false);
}

/** A step records a failure. With a word, even an empty one, no provider has billed for it. */
function failedStep(completionId: number, word?: string): AttemptEvent[] {
  const result = { kind: "failure", failure: failureOf(500, "failed") } as const;
  const rejection = word === undefined ? undefined : { word, concerns: "handler" };
  return [
    run(completionId),
    {
      kind: "run-completion",
      completionId,
      result,
      ackOnly: false,
      ...(rejection && { rejection }),
    },
  ];
}

/** An attempt fails in its handler, and the invoker plans its retry in an hour. */
function failedForAnHour(
  { nowMs }: LimitPartitions,
  rejectionCount: number,
  note?: Partial<AttemptFailureReport>,
): AttemptEvent {
  const { cause, limits } = failed(note) as Extract<AttemptEvent, { kind: "fail-attempt" }>;
  const retry = {
    ...{ attemptCount: 2, budgetUsed: 0, failuresSinceEntry: 2, rejectionCount },
    ...{ failingSinceMs: nowMs, lastStartAtMs: nowMs, dueAtMs: nowMs + HOUR_MS, isQueued: true },
    ...{ deploymentId: undefined, server: undefined, cause: undefined, skipped: undefined },
  };
  const ofHandler = { ...cause, documentedCode: "RT0007" };
  return { kind: "fail-attempt", cause: ofHandler, retry, ...(note && limits && { limits }) };
}

describe("a step that has ended before its permit's release", () => {
  async function openAfterStep(isolatesFailures = true) {
    const world = await open(BUDGET, isolatesFailures);
    await world.call("a", undefined);
    await world.attempt("a", ORDERED, stepPermit(1, "m", 10));
    await world.attempt("a", STARTED, run(9), runResult(9));
    return world;
  }

  test("is paid once if its replay is slow", async () => {
    const world = await openAfterStep();
    await world.attempt("a", failed(), ASK);

    await world.attempt("a", STARTED, release(3), output(), END);

    expect([await spent(world), await world.leftRows()]).toEqual([3, []]);
  });

  test.each([
    [7, true, 3],
    [6, false, 13],
  ])("is paid for after a pause in format %i", async (_, isolatesFailures, total) => {
    const world = await openAfterStep(isolatesFailures);
    await world.apply({ kind: "pause-invocation", ...OPERATION });
    await world.apply(RESUME);

    await world.attempt("a", release(3), output(), END);

    expect([await spent(world), await world.leftRows()]).toEqual([total, []]);
  });
});

test.each([
  ["ends", [runResult(9), release(3)], 13],
  ["is given up", [release()], 20],
])("a step that runs again and %s pays for both runs", async (_, events, total) => {
  const world = await open(BUDGET);
  await world.call("a", undefined);
  await world.attempt("a", ORDERED, stepPermit(1, "m", 10));
  await world.attempt("a", STARTED, run(9), failed(), ASK);

  await world.attempt("a", STARTED, ...events, output(), END);

  expect(await spent(world)).toBe(total);
});

test.each([
  ["is hopeless", failedStep(1, ""), 0],
  ["is refused twice", [...failedStep(1, "429"), ...failedStep(2, "")], 0],
  ["is stopped after a refusal", failedStep(1, "429"), 0],
  ["is stopped in the run after a refusal", [...failedStep(1, ""), run(2)], 10],
  ["is billed, and then refused", [...failedStep(1), ...failedStep(2, "")], 10],
  ["is refused after another step", [run(1), runResult(1), ...failedStep(2, "")], 10],
  ["is refused beside another step", [run(1), ...failedStep(2, "")], 10],
])("a limit on the handler, whose step %s", async (_, events, total) => {
  const world = await open(BUDGET);
  await world.call("a", { limit: "m", cost: tokens(10) });

  await world.attempt("a", ORDERED, STARTED, ...events, CANCELLED, END);

  expect(await spent(world)).toBe(total);
});

test.each([
  [7, true, 0],
  [6, false, 10],
])("an attempt is refused while it is being paused, in format %i", async (_, isolates, total) => {
  const world = await open(BUDGET, isolates);
  await world.call("a", { limit: "m", cost: tokens(10) });
  await world.apply({ kind: "pause-invocation", ...OPERATION, afterStep: true });

  await world.attempt("a", STARTED, failed({ word: "429" }));

  expect([await world.calls.status(local("a")), await spent(world)]).toEqual(["paused", total]);
});

test.each([
  ["frees its slot for a provider's delay", ["429"], 1, ["a", "b"]],
  ["keeps its slot after another failure", ["429"], 0, ["a"]],
  ["keeps its slot if its limit does not back off", [], 1, ["a"]],
])("a plain permit %s", async (_, backOffOn, rejectionCount, started) => {
  const world = await open(limitRule("m", { concurrency: 1, backOffOn }));
  await world.call("a", undefined);
  await world.attempt("a", PIN, acquire(1, "m"));
  await world.call("b", { limit: "m" });

  await world.attempt("a", STARTED, failedForAnHour(world, rejectionCount, { freesSlots: true }));

  expect(world.started).toEqual(started);
});

test("a cancellation that an attempt has not seen ends its provider's delay, once", async () => {
  const world = await open(BUDGET);
  await world.call("a", undefined);
  await world.apply(CANCEL);
  await world.attempt("a", PIN, run(1));
  const countRetries = async () =>
    effectsOf(await world.attempt("a", failedForAnHour(world, 1)), "invoke").length;

  expect([await countRetries(), await countRetries()]).toEqual([1, 0]);
});

test("a handler that ignores a refused permit tells its caller nothing of a shared budget", async () => {
  const world = await open(limitRule("m", { budgets: daily(100), refusesWhenSpent: true }));
  await world.call("a", undefined);
  await world.attempt("a", ORDERED, stepPermit(1, "m", 63));
  await world.attempt("a", STARTED, run(2), failed(), ASK);
  await world.attempt("a", failedForAnHour(world, 0, {}));
  await world.apply(RESUME);

  const [reply] = repliesOf(await world.attempt("a", ASK, CANCELLED, END));

  expect(reply).toMatchObject({ result: { failure: { code: 429 } } });
  expect(JSON.stringify(reply)).not.toContain("left");
});

test.each([
  ["its handler's error", [failed(), ASK], 10],
  ["a lost worker", [failed({ mayLackSteps: true }), ASK], 20],
  ["a lost worker and a strange permit", [failed({ mayLackSteps: true, concerns: "x" }), ASK], 20],
  ["a lost leader", [{ ...ASK, mayLackSteps: true }], 20],
  ["a lost leader in format 7", [ASK], 10],
  ["its handler's error and a lost leader", [failed(), { ...ASK, mayLackSteps: true }], 10],
])("a permit without a step in the journal, and the retry after %s", async (_, events, cost) => {
  const world = await open(BUDGET);
  await world.call("a", undefined);
  await world.attempt("a", ORDERED, stepPermit(1, "m", 10));

  for (const event of events) await world.attempt("a", event);

  expect(await spent(world)).toBe(cost);
});
