/** Counts the sleeps of a partition by the minute in which they end. */
import type { InspectedPartition } from "#runtime/partition/index";

export interface SleepCountsQuery {
  /** The start of the first minute for which sleeps are counted, in epoch milliseconds. */
  readonly fromMs: number;
  readonly minutes: number;
}

export interface UpcomingSleepCounts {
  /** Sleeps that end in each minute. Overdue sleeps count for the first minute. */
  readonly counts: readonly number[];
  readonly isWhole: boolean;
}

const MINUTE_MS = 60_000;
/**
 * The sizes of successive pages of timers to read. They start small, since most partitions have few
 * timers that are due soon.
 */
const PAGES = [16, 256, 1_000, 1_000, 1_000, 1_000, 1_000];

export async function countSleepsByEndMinute(
  partition: InspectedPartition,
  { fromMs, minutes }: SleepCountsQuery,
): Promise<UpcomingSleepCounts> {
  const tables = await partition.tables();
  const counts = new Array<number>(minutes).fill(0);
  let page: Awaited<ReturnType<typeof tables.timers>> = [];
  for (const limit of PAGES) {
    page = await tables.timers(page.at(-1), limit);
    for (const { kind, timeMs } of page) {
      const minute = Math.max(0, Math.floor((timeMs - fromMs) / MINUTE_MS));
      if (minute >= minutes) return { counts, isWhole: true };
      if (kind === "sleep") counts[minute] = (counts[minute] ?? 0) + 1;
    }
    if (page.length < limit) return { counts, isWhole: true };
  }
  return { counts, isWhole: false };
}
