// These tests also cover `locks-elsewhere.ts`, which only `CarriedStreams` uses.
import { expect, test, vi } from "vitest";
import { serviceInstanceKeyOf } from "#core/model/index";
import { AbandonedAttempts } from "#runtime/invoker/execution/abandoned-attempts";
import { CarriedStreams, type WorkElsewhere } from "#runtime/invoker/execution/carried-streams";
import { stub } from "../../../stub.ts";
import { OBJECT, SERVICE, WORKFLOW } from "../fake-node.ts";
import { activeWith, fakeTime, ID, OTHER_ID } from "../parts.ts";

const KEY = serviceInstanceKeyOf(OBJECT);
const UNKNOWN = { attempts: new Map(), locks: undefined };
const LOCKED: WorkElsewhere = {
  attempts: new Map([[OTHER_ID, undefined]]),
  locks: [[KEY, OTHER_ID]],
};
const FREE: WorkElsewhere = { attempts: new Map(), locks: [] };

function start() {
  const [time, abandoned, follow] = [fakeTime(), new AbandonedAttempts(), vi.fn()];
  const carried = new CarriedStreams(time.scheduler, abandoned);
  const waits = (fields = {}) =>
    carried.awaitFor(activeWith({ target: OBJECT, ...fields }), follow);
  return { ...time, abandoned, carried, follow, waits };
}

test("carried attempts and their locks are listed by partition until they end", () => {
  const { carried, abandoned } = start();
  const other = activeWith({ invocationId: OTHER_ID, target: OBJECT, host: { partitionId: 1 } });
  carried.add([activeWith(), other]);
  expect([carried.of(0), carried.locksOf(0), carried.locksOf(1)]).toEqual([[ID], [], LOCKED.locks]);

  carried.delete(other);
  abandoned.add(other, stub({ mayStillRun: true }));

  expect([carried.count, carried.has(ID), carried.has(OTHER_ID)]).toEqual([1, true, false]);
  expect(carried.locksOf(1)).toEqual(LOCKED.locks);
});

test.each([
  [true, [[], [{ withholds: true }]]],
  [false, [[]]],
])("a carried handler (in a step: %s) is asked to suspend with %j", (isInStep, calls) => {
  const { carried, pass } = start();
  const askToSuspend = vi.fn();

  carried.add([activeWith(), activeWith({ stream: { isInStep, askToSuspend } })]);
  pass(600_000);

  expect(askToSuspend.mock.calls).toEqual(calls);
});

test("an attempt on another node shows as running while the leader asks", () => {
  const { carried } = start();
  carried.setElsewhere(3, LOCKED);
  const listed = carried
    .listElsewhere()
    .map((it) => [it.partitionId, it.invocationId, it.status().phase]);
  expect(listed).toEqual([[3, OTHER_ID, "running"]]);
  expect([OTHER_ID, ID].map((id) => carried.statusElsewhere(id)?.retryCount)).toEqual([
    1,
    undefined,
  ]);

  carried.setElsewhere(3, "none");

  expect(carried.listElsewhere()).toEqual([]);
});

test.each([
  [LOCKED, false, {}, true],
  [LOCKED, true, { invocationId: OTHER_ID }, false],
  [LOCKED, true, { target: WORKFLOW }, false],
  [LOCKED, true, { host: { partitionId: 1 } }, false],
  [UNKNOWN, false, {}, false],
  [UNKNOWN, true, {}, true],
  [UNKNOWN, true, { target: SERVICE }, false],
  ["none", true, {}, false],
] as const)(
  "with the work %j elsewhere (after a kill: %s), a call with %j waits: %s",
  (work, isKilled, fields, expected) => {
    const { carried, waits } = start();
    carried.setElsewhere(0, UNKNOWN);

    carried.setElsewhere(0, work);
    if (isKilled) carried.noteAbort(0);

    expect(waits(fields)).toBe(expected);
  },
);

test.each([LOCKED, UNKNOWN] as const)(
  "a key waits for the work %j once, for five seconds",
  (work) => {
    const { carried, waits, follow, pass } = start();
    carried.setElsewhere(0, work);
    carried.noteAbort(0);
    waits();
    pass(4_999);
    carried.setElsewhere(0, work);
    expect(follow).not.toHaveBeenCalled();

    pass(1);

    expect([follow.mock.calls.length, waits()]).toEqual([1, false]);
  },
);

test.each([
  [FREE, 1],
  ["none", 0],
] as const)(
  "at the answer %j, a waiting call starts once (%i times within that call)",
  async (work, count) => {
    const { carried, waits, follow, passSlowly } = start();
    carried.setElsewhere(0, LOCKED);
    waits();

    carried.setElsewhere(0, work);
    carried.setElsewhere(0, work);

    expect(follow).toHaveBeenCalledTimes(count);
    for (const durationMs of [0, 5_000]) {
      await passSlowly(durationMs);
      expect(follow).toHaveBeenCalledOnce();
    }
  },
);
