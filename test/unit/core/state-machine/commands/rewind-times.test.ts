import { expect, test } from "vitest";
import { applyRewindTimes } from "#core/state-machine/commands/rewind-times";
import { STARTED } from "#fixtures/limit-events";
import { LimitPartitions, limitRule } from "#fixtures/limit-partitions";
import { local, PIN, schedule } from "#fixtures/partition-commands";
import { stub } from "../../../stub.ts";
import { ID, NOW_MS, oneCall } from "../flow-control/one-call.ts";

const kind = "rewind-times";
const retryAt = (ms: number) => ({
  lastStartAtMs: ms,
  failingSinceMs: ms,
  dueAtMs: ms + 30,
  watchedUntilMs: ms + 40,
  skipped: { count: 2, sinceMs: ms + 1, untilMs: ms + 20 },
});

test.each([
  [retryAt(NOW_MS + 60_001), retryAt(NOW_MS)],
  [retryAt(NOW_MS + 60_000), retryAt(NOW_MS + 60_000)],
  [
    { lastStartAtMs: 3 * NOW_MS, failingSinceMs: 5, dueAtMs: 9 },
    { lastStartAtMs: NOW_MS, failingSinceMs: 5, dueAtMs: 0 },
  ],
  [
    { lastStartAtMs: 3 * NOW_MS, failingSinceMs: 5 },
    { lastStartAtMs: NOW_MS, failingSinceMs: 5 },
  ],
  [undefined, undefined],
])(
  "a back-off from over a minute ahead keeps its length, and counts from now (%#)",
  (retry, after) => {
    const { turn, status } = oneCall({ status: { retry } });

    applyRewindTimes({ ...turn, nowMs: NOW_MS + 0.5 }, { kind, retries: [local("gone"), ID] });

    expect(turn.state.invocations.get(ID)).toEqual({ ...status, retry: after });
  },
);

test.each([
  [NOW_MS + 1, NOW_MS + 1],
  [2 * NOW_MS, undefined],
])("only a lease of the future ends (%i)", (leaseUntilMs, after) => {
  const { turn, claims } = oneCall({ claims: { leaseUntilMs } });

  applyRewindTimes(turn, { kind, leases: [local("gone"), ID] });

  expect(claims().leaseUntilMs).toBe(after);
});

const dueAt = (dueMs: number) => ({ dueMs, wakeMs: dueMs });
const backfillAt = (wakeMs: number) => ({ backfill: { wakeMs, everyMs: 7 } });
const gaps = [{ dueMs: 100, untilMs: 300 }];

test.each([
  ["goes back into a gap", {}, 100, { next: dueAt(100), gaps: [{}, { dueMs: 200 }] }],
  ["goes back after its end", { next: undefined }, 100, { next: dueAt(100) }],
  ["does not go back before its gaps", {}, 99, { next: dueAt(200), gaps }],
  ["stays at its own time", {}, 200, { gaps, backfill: undefined }],
  ["stays after a change", { revision: 2 }, 100, { next: dueAt(200) }],
  ["stays while it is paused", { pause: {} }, 100, { next: dueAt(200) }],
  ["brings its backfill back", backfillAt(2 * NOW_MS), undefined, backfillAt(NOW_MS + 7)],
  ["does not delay its backfill", backfillAt(NOW_MS), undefined, backfillAt(NOW_MS)],
])("a schedule %s", (_, change, dueMs, after) => {
  const { turn } = oneCall();
  turn.state.schedules.put(
    ID,
    stub({
      definition: schedule("s"),
      callee: {},
      revision: 1,
      modifiedAtMs: 400,
      next: dueAt(200),
      gaps,
      running: [],
      waiting: [],
      results: [],
      ...change,
    }),
  );
  const next = dueMs === undefined ? undefined : dueAt(dueMs);

  applyRewindTimes(turn, {
    kind,
    schedules: [local("gone"), ID].map((scheduleId) => ({ scheduleId, revision: 1, next })),
  });

  expect(turn.state.schedules.get(ID)).toMatchObject(after);
});

test("a call that waits for a rate of the future starts one period after the rewind", async () => {
  const rule = limitRule("m", { rates: [{ unit: "calls", count: 1, periodMs: 1_000 }] });
  const world = await LimitPartitions.open([rule], { isApart: false });
  for (const name of ["a", "b"]) await world.call(name, { limit: "m" });
  await world.attempt("a", PIN, STARTED);
  world.calls.nowMs -= 500_000;

  await world.apply({ kind, meters: ["gone", "m"] });

  await world.pass(900);
  expect(world.started).toEqual(["a"]);
  await world.pass(200);
  expect(world.started).toEqual(["a", "b"]);
});
