// Method: the tables are lists, and a rewind that the log accepts removes its rows from them.
import { expect, test, vi } from "vitest";
import { scheduleIdOf } from "#core/model/index";
import { EMPTY_METER } from "#core/state-machine/flow-control/coordinator/meter";
import { daily } from "#fixtures/limit-events";
import { limitRule } from "#fixtures/limit-partitions";
import { schedule } from "#fixtures/partition-commands";
import { ClockRecoveryTask } from "#runtime/partition/leadership/tasks/clock-recovery-task";
import type { RetryCursor } from "#runtime/partition-store/index";
import { stub } from "../../../../stub.ts";
import { virtualTime } from "../../../../virtual-time.ts";

const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000];
const AHEAD = { ...EMPTY_METER, rates: [{ fromMs: HOUR_MS, paceMs: 0, slices: [], periodMs: 1 }] };
const budget = (change = {}) => ({
  ...EMPTY_METER,
  budgets: [{ unit: "tokens", per: "day", fromMs: HOUR_MS, ...change }],
});
const metersOf = (length: number, meter: object) =>
  Array.from({ length }, (_, at): [string, object] => [`m${at}`, meter]);
const scheduleOf = (change = {}) => ({
  definition: schedule("s"),
  revision: 3,
  modifiedAtMs: HOUR_MS,
  next: { dueMs: HOUR_MS },
  gaps: [{ dueMs: 0, untilMs: HOUR_MS - 1 }],
  running: [],
  waiting: [],
  results: [],
  ...change,
});
const retryOf = (invocationId: string, dueAtMs: number, lastStartAtMs: number) => ({
  invocationId,
  dueAtMs,
  status: { kind: "invoked", retry: { lastStartAtMs } },
});

async function lead(given: object) {
  const time = virtualTime();
  const node = {
    meters: [] as [string, object][],
    schedules: [] as object[],
    retries: [] as ReturnType<typeof retryOf>[],
    format: 7,
    isSteady: true,
    accepts: true,
    flushMs: 0,
    scans: 0,
    reads: 0,
    onRead: () => {},
    ...given,
  };
  const rewinds: Record<string, unknown[]>[] = [];
  const listeners = new Set<() => void>();
  const read = <Row>(row: Row) => {
    node.reads++;
    node.onRead();
    return row;
  };
  const tables = {
    scan: () => node.meters.values().map(read),
    schedules: () => node.schedules.values().map(read),
    retries: (_: string, after: RetryCursor, limit: number) =>
      read(node.retries.filter(({ dueAtMs }) => dueAtMs > after.dueAtMs).slice(0, limit)),
    invocation: (id: string) => read(node.retries.find((it) => it.invocationId === id)?.status),
  };
  const onSetBack = (listener: () => void) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  };
  async function flush() {
    node.scans++;
    if (node.flushMs > 0) await new Promise<void>((done) => time.after(node.flushMs, done));
  }
  async function apply({ kind: _, ...rows }: Record<string, unknown[]>) {
    rewinds.push(rows);
    if (node.accepts) for (const table of Object.keys(rows)) Object.assign(node, { [table]: [] });
    return node.accepts;
  }
  const task = new ClockRecoveryTask(
    stub({
      services: {
        clock: { ...time, isSteady: () => node.isSteady, onSetBack },
        scheduler: time,
        format: () => node.format,
        tables: () => tables,
        flush,
      },
      store: {
        rules: () => [limitRule("*", { budgets: daily(1) })],
        invocations: {
          retries: { counts: () => new Map(node.retries.length ? [["due", 1]] : []) },
        },
      },
      apply,
    }),
  );
  task.start();
  await time.pass();
  function setBack() {
    for (const listener of listeners) listener();
    return time.pass();
  }
  return { task, node, rewinds, listeners, setBack, pass: time.pass };
}

test("a leader scans once the format allows it, and again only after a set-back", async () => {
  const { task, node, rewinds, pass, setBack } = await lead({
    format: 6,
    meters: metersOf(1, EMPTY_METER),
  });
  const scans = [node.scans];

  node.format = 7;
  for (const act of [() => task.onRules(), () => task.onRules(), setBack]) {
    await act();
    await pass(HOUR_MS);
    scans.push(node.scans);
  }

  expect([scans, rewinds]).toEqual([[0, 1, 1, 2], []]);
});

test.each([
  [256, [256]],
  [257, [256, 1]],
])("%i meters of the future take records of %j, and one more scan", async (count, sizes) => {
  const { node, rewinds, setBack } = await lead({ meters: metersOf(count, AHEAD) });
  expect([rewinds.map(({ meters }) => meters?.length), node.scans]).toEqual([sizes, 2]);

  await setBack();

  expect(node.scans).toBe(3);
});

test("a refused record is retried until leadership ends, with no scan beside it", async () => {
  const { task, node, rewinds, pass, setBack, listeners } = await lead({
    meters: metersOf(1, AHEAD),
    accepts: false,
  });
  await setBack();
  await pass(20);
  expect(node.scans).toBe(1);

  task.close();
  await pass(100);

  expect([rewinds.length, node.reads, listeners.size]).toEqual([2, 1, 0]);
});

test.each([
  ["a budget of the future", metersOf(6, budget()), true, 5],
  ["one under an unsteady clock", metersOf(1, budget()), false, 0],
  ["a present one", metersOf(1, budget({ fromMs: MINUTE_MS })), true, 0],
  ["one of another unit", metersOf(1, budget({ unit: "calls" })), true, 0],
  ["one of another period", metersOf(1, budget({ per: "hour" })), true, 0],
])(
  "%s stays, and at most five that hold calls back are named",
  async (_, meters, isSteady, count) => {
    const { task, rewinds } = await lead({ meters, isSteady });

    expect([task.leftInFuture, rewinds]).toEqual([
      meters.slice(0, count).map(([path]) => `budget of ${path}`),
      [],
    ]);
  },
);

test.each([
  [0, 30_000],
  [4_000, 44_000],
])(
  "a scan of %i ms that leaves rows is repeated at %i, until they are gone",
  async (flushMs, atMs) => {
    const { task, node, pass } = await lead({ meters: metersOf(1, budget()), flushMs });
    await pass(atMs - 1);
    expect(node.scans).toBe(1);

    node.meters = [];
    await pass(1);
    expect(node.scans).toBe(2);
    await pass(HOUR_MS);

    expect([node.scans, task.leftInFuture]).toEqual([2, []]);
  },
);

test("a leader keeps one timer while a schedule has acted in the future", async () => {
  const { task, setBack } = await lead({ schedules: [scheduleOf({ next: { dueMs: 0 } })] });
  await setBack();
  expect(vi.getTimerCount()).toBe(1);

  task.close();

  expect(vi.getTimerCount()).toBe(0);
});

test.each([
  { meters: metersOf(3, budget()) },
  { schedules: Array(3).fill(scheduleOf({ gaps: [] })) },
  { retries: [retryOf("a", HOUR_MS, 0)] },
])("a scan stops reading when leadership ends (%#)", async (rows) => {
  const { task, node, pass, setBack } = await lead({ ...rows, flushMs: 1 });
  await setBack();

  node.onRead = () => node.reads === 2 && task.close();
  await pass(10);

  expect([node.reads, node.scans, vi.getTimerCount()]).toEqual([2, 1, 0]);
});

const from = (dueMs: number, untilMs = HOUR_MS) => ({ gaps: [{ dueMs, untilMs }] });
const backfillAt = (wakeMs: number) => ({
  modifiedAtMs: 0,
  gaps: [],
  backfill: { wakeMs, everyMs: 5 },
});

test.each([
  ["has skipped the present", {}, [MINUTE_MS], []],
  ["has ended in the future", { next: undefined }, [MINUTE_MS], []],
  ["has a gap from the first skipped time", from(2 * MINUTE_MS), [2 * MINUTE_MS], []],
  ["has only a later gap", from(3 * MINUTE_MS), [], ["schedule s"]],
  ["has only an open gap", from(0, Number.MAX_SAFE_INTEGER), [], ["schedule s"]],
  ["has no gaps", { gaps: undefined }, [], ["schedule s"]],
  ["is paused", { pause: {} }, [], []],
  ["has not acted in the future", { modifiedAtMs: MINUTE_MS }, [], []],
  ["skips no time beyond a minute", { next: { dueMs: 2 * MINUTE_MS } }, [], []],
  [
    "has made all its calls",
    { definition: schedule("s", { callsMax: 1 }), dueCallCount: 1 },
    [],
    [],
  ],
  ["has a backfill of the present", backfillAt(60_005), [], []],
  ["has a backfill of the future", backfillAt(60_006), [undefined], []],
])("a schedule that %s goes back only into a gap", async (_, change, times, left) => {
  const { task, rewinds } = await lead({ schedules: [scheduleOf(change)] });

  expect(rewinds).toMatchObject(
    times.map((dueMs) => ({
      schedules: [{ scheduleId: scheduleIdOf("s"), revision: 3, next: dueMs && { dueMs } }],
    })),
  );
  expect(task.leftInFuture).toEqual(left);
});

test.each([
  [70, 1, 2],
  [190, 2, 4],
])(
  "after %i s without a steady clock, up to two minutes count as late",
  async (seconds, ...minutes) => {
    const { node, rewinds, pass, setBack } = await lead({
      schedules: [scheduleOf()],
      isSteady: false,
    });
    await setBack();
    await pass(seconds * 1_000);
    expect([rewinds, node.scans]).toEqual([[], 2]);

    node.isSteady = true;
    await pass(1_000);
    node.schedules = [scheduleOf()];
    await setBack();

    expect(rewinds).toMatchObject(
      minutes.map((it) => ({ schedules: [{ next: { dueMs: it * MINUTE_MS } }] })),
    );
  },
);

test("the wait for a steady clock ends with the leadership", async () => {
  const { task, rewinds, pass } = await lead({ meters: metersOf(1, AHEAD), isSteady: false });

  task.close();
  await pass(1_000);

  expect([rewinds, vi.getTimerCount()]).toEqual([[], 0]);
});

test("retries of the future are found behind long back-offs, under any clock", async () => {
  const gone = { invocationId: "gone", dueAtMs: 70_000 };
  const retries = [
    gone,
    retryOf("long", 130_000, 0),
    retryOf("a", 130_001, 60_001),
    retryOf("b", HOUR_MS, HOUR_MS),
  ];

  expect((await lead({ retries, isSteady: false })).rewinds).toEqual([{ retries: ["a", "b"] }]);
});

test("a range of ordinary retries is only sampled", async () => {
  const retries = Array.from({ length: 100 }, (_, at) => retryOf(`${at}`, 1_000 * at, 0));

  const { node, rewinds } = await lead({ retries });

  expect([rewinds, node.reads]).toEqual([[], 3]);
});
