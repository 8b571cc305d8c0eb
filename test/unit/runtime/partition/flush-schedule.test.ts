import { expect, test } from "vitest";
import { FlushSchedule } from "#runtime/partition/flush-schedule";
import type { FlushGroup, StoreFlusher } from "#runtime/partition-store/index";

const MEBIBYTE = 1024 * 1024;

/** A schedule over a store that writes only when it is told to. */
function slowStore(): { schedule: FlushSchedule; writes: (() => void)[] } {
  const writes: (() => void)[] = [];
  const schedule = new FlushSchedule({
    flusher: {
      flush: () => new Promise<number>((resolve) => writes.push(() => resolve(0))),
      unwrittenRecords: 0,
      isBlocked: false,
    } as unknown as StoreFlusher,
    scheduler: { after: () => ({ cancel: () => undefined }) },
    clock: { nowMs: () => 0, monotonicMs: () => 0 },
    writeDuration: { observe: () => undefined },
    onFatal: (error) => {
      throw error;
    },
  });
  return { schedule, writes };
}

test("many small records wait for a store that does not write", async () => {
  const { schedule, writes } = slowStore();
  const batches = Array.from({ length: 30 }, (_, i) => schedule.noteApplied(i, 1_000, 10_000));

  // Enough to begin a write with, and far fewer than would be felt when the log is replayed.
  expect(batches.findIndex((wait) => wait !== undefined)).toBe(19);
  expect(batches.slice(19)).not.toContain(undefined);
  expect(writes).toHaveLength(1);

  writes[0]?.();
  await new Promise(setImmediate);
  writes[1]?.();
  await Promise.all(batches);
  expect(schedule.noteApplied(1, 1_000, 10_000)).toBeUndefined();
});

test("large records make the stores be written, and those that follow wait for it", async () => {
  const { schedule, writes } = slowStore();

  expect(schedule.noteApplied(1, 1, 3 * MEBIBYTE)).toBeUndefined();
  expect(writes).toHaveLength(0);
  expect(schedule.noteApplied(2, 1, MEBIBYTE)).toBeUndefined();
  expect(writes).toHaveLength(1);
  const held = schedule.noteApplied(1, 1, 60 * MEBIBYTE);
  expect(held).toBeInstanceOf(Promise);
  // Small records of other partitions go on.
  expect(schedule.noteApplied(3, 1, 100)).toBeUndefined();

  writes[0]?.();
  await new Promise(setImmediate);
  writes[1]?.();
  await held;
  expect(schedule.noteApplied(1, 1, MEBIBYTE)).toBeUndefined();
  expect(writes).toHaveLength(2);
});

test("every group of partitions is written in its turn, also if a write is slow", async () => {
  const [timers, writes] = [[] as (() => void)[], [] as (() => void)[]];
  const groups: number[] = [];
  const flush = ({ index }: FlushGroup) => {
    groups.push(index);
    return new Promise<number>((resolve) => writes.push(() => resolve(0)));
  };
  const schedule = new FlushSchedule({
    flusher: { flush, unwrittenRecords: 1, isBlocked: false } as unknown as StoreFlusher,
    scheduler: { after: (_, run) => ({ cancel() {}, length: timers.push(run) }) },
    clock: { nowMs: () => 0, monotonicMs: () => 0 },
    writeDuration: { observe: () => undefined },
    onFatal: (error) => expect.fail(error.message),
  });
  await schedule.noteApplied(0, 1, 100);

  // Each write takes as long as two turns.
  for (let turn = 1; turn <= 16; turn++) {
    timers.shift()?.();
    if (turn % 2 === 0) writes.shift()?.();
    await new Promise(setImmediate);
  }

  expect(groups).toEqual([1, 2, 3, 4, 5, 6, 7, 0]);
});

/** Returns how often the stores are written in the second half of 20 s, under a steady load. */
async function flushesUnder(rowsPerSecond: number, recordsPerSecond: number): Promise<number> {
  let [nowMs, flushedAtMs, count] = [0, 0, 0];
  const timers: { readonly delayMs: number; run(): void }[] = [];
  const flush = async () => {
    const rows = ((nowMs - flushedAtMs) * rowsPerSecond) / 1_000;
    flushedAtMs = nowMs;
    if (nowMs >= 10_000) count++;
    return rows;
  };
  const schedule = new FlushSchedule({
    flusher: { flush, unwrittenRecords: 1, isBlocked: false } as unknown as StoreFlusher,
    scheduler: {
      after: (delayMs, run) => ({ cancel() {}, length: timers.push({ delayMs, run }) }),
    },
    clock: { nowMs: () => nowMs, monotonicMs: () => nowMs },
    writeDuration: { observe: () => undefined },
    onFatal: (error) => expect.fail(error.message),
  });
  await schedule.noteApplied(0, 1, 100);
  for (let timer = timers.shift(); timer !== undefined && nowMs < 20_000; timer = timers.shift()) {
    nowMs += timer.delayMs;
    await schedule.noteApplied(0, (timer.delayMs * recordsPerSecond) / 1_000, 100);
    timer.run();
    await new Promise(setImmediate);
  }
  return Math.round(count / 10);
}

test("the stores are written more often under more load, from 17 to 100 times a second", async () => {
  const rates = [10, 1_500, 2_500, 5_000, 100_000];

  const byRecords = await Promise.all(rates.map((rate) => flushesUnder(10, rate)));
  const byRows = await Promise.all(rates.map((rate) => flushesUnder(2 * rate, 10)));

  expect(byRecords).toEqual([17, 17, 25, 50, 100]);
  expect(byRows).toEqual(byRecords);
});
