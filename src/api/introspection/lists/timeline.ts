/**
 * Histograms of ended and upcoming invocations. Their buckets begin at round times, so that the
 * bars do not shift.
 */

import type { CountSeries, EndedInvocationCounts, UpcomingWorkCounts } from "#core/api-types/lists";
import { formatRfc3339 } from "#core/model/index";
import { TIME_SLICE_MS, timeSliceOf } from "../sql-index/state-marks.ts";
import { HAS_OWN_RESULT_SQL } from "./conditions.ts";
import {
  type InvocationRowSource,
  type Row,
  readCachedPerState,
  timestampSql,
} from "./row-source.ts";

export const MINUTE_MS = 60_000;
/** The number of past minutes in the histogram. */
export const HISTOGRAM_MINUTES = 60;
const MINUTES_AHEAD = 30;
/**
 * The histogram's counts for this many latest minutes are recomputed for every response. Counts for
 * earlier minutes no longer change.
 */
const FRESH_MINUTES = 2;
/**
 * If more invocations than this ended in the last few minutes, those minutes are counted in slices
 * whose counts are cached. With fewer invocations, a single statement is cheaper.
 */
const BUSY_RUNS = 20_000;
const HALF_HOUR_MS = 30 * MINUTE_MS;
const HALF_HOURS = 48;

/**
 * A range of time buckets of equal length. `first` is the number of the first bucket, counted from
 * the Unix epoch like the `step` column of result rows.
 */
export interface TimeBuckets {
  readonly first: number;
  readonly length: number;
  readonly stepMs: number;
}

/** Returns the buckets up to now. The last bucket is still in progress. */
export function timeBucketsEndingAt(
  nowMs: number,
  length = HISTOGRAM_MINUTES,
  stepMs = MINUTE_MS,
): TimeBuckets {
  return { first: Math.floor(nowMs / stepMs) - length + 1, length, stepMs };
}

/**
 * Sums a column by bucket. Rows outside the range count for the nearest bucket, since the clocks of
 * nodes differ.
 */
export function sumByBucket(
  rows: readonly Row[],
  { first, length }: TimeBuckets,
  column = "count",
): number[] {
  const counts = new Array<number>(length).fill(0);
  for (const row of rows) {
    const index = Math.max(0, Math.min(length - 1, Number(row["step"]) - first));
    counts[index] = (counts[index] ?? 0) + Number(row[column]);
  }
  return counts;
}

const COUNTS = "count(*) AS count, count(*) FILTER (completion_result = 'failure') AS failed";

/**
 * Counts the invocations that ended in each minute, by service and handler. The `step` column
 * numbers the minute.
 */
export async function countEndedPerMinute(
  source: InvocationRowSource,
  { first, length }: TimeBuckets,
): Promise<Row[]> {
  const freshMs = (first + length - FRESH_MINUTES) * MINUTE_MS;
  const earlier = await source.recall(
    `minutes from ${first}`,
    countEnded(source, first * MINUTE_MS, freshMs),
  );
  const [lately] = await source.recall(
    "ended lately",
    `SELECT count(*) AS count FROM ${source.table} WHERE completed_at >= ${timestampSql(freshMs)}`,
  );
  const isBusy = Number(lately?.["count"]) > BUSY_RUNS;
  return [...earlier, ...(await readFresh(source, freshMs, isBusy))];
}

/**
 * Counts the latest minutes. On a busy node it counts them in time slices, and reads only changed
 * slices again.
 */
async function readFresh(
  source: InvocationRowSource,
  startMs: number,
  isBusy: boolean,
): Promise<Row[]> {
  const parts: (readonly Row[])[] = [];
  let fromMs = startMs;
  for (
    const nowMs = Date.now();
    isBusy && fromMs + TIME_SLICE_MS <= nowMs;
    fromMs += TIME_SLICE_MS
  ) {
    const name = `ended from ${fromMs % (FRESH_MINUTES * MINUTE_MS)}`;
    const sql = countEnded(source, fromMs, fromMs + TIME_SLICE_MS);
    parts.push(await source.readAfter(timeSliceOf(fromMs), name, sql));
  }
  parts.push(await source.read(countEnded(source, fromMs)));
  return parts.flat();
}

function countEnded({ table }: InvocationRowSource, fromMs: number, untilMs?: number): string {
  const isBefore = untilMs === undefined ? "true" : `completed_at < ${timestampSql(untilMs)}`;
  return `
    SELECT target_service_name AS service, target_handler_name AS handler, ${COUNTS},
      epoch_us(completed_at) // ${MINUTE_MS * 1_000} AS step
    FROM ${table} WHERE completed_at >= ${timestampSql(fromMs)} AND ${isBefore}
      AND ${HAS_OWN_RESULT_SQL}
    GROUP BY ALL`;
}

/**
 * Returns the histograms of ended invocations for the last hour and the last day.
 *
 * @param minutes the result of `countEndedPerMinute` for `hour`
 */
export async function readEndedHistograms(
  source: InvocationRowSource,
  minutes: readonly Row[],
  hour: TimeBuckets,
) {
  const day = timeBucketsEndingAt(
    (hour.first + hour.length - 1) * MINUTE_MS,
    HALF_HOURS,
    HALF_HOUR_MS,
  );
  // The last two half-hour buckets come from the per-minute counts, which are more up to date.
  const fresh = day.first + day.length - 2;
  const earlier = await source.recall(
    `half hours from ${day.first}`,
    `SELECT ${COUNTS}, epoch_us(completed_at) // ${HALF_HOUR_MS * 1_000} AS step
    FROM ${source.table} WHERE completed_at >= ${timestampSql(day.first * HALF_HOUR_MS)}
      AND completed_at < ${timestampSql(fresh * HALF_HOUR_MS)} AND ${HAS_OWN_RESULT_SQL}
    GROUP BY ALL`,
  );
  const halves = minutes.map((row) => ({
    ...row,
    step: Math.floor((Number(row["step"]) * MINUTE_MS) / HALF_HOUR_MS),
  }));
  const rows = [...earlier, ...halves.filter(({ step }) => step >= fresh)];
  return { last_hour: endedOf(minutes, hour), last_day: endedOf(rows, day) };
}

function endedOf(rows: readonly Row[], steps: TimeBuckets): EndedInvocationCounts {
  return { ...overTime(rows, steps), failed: sumByBucket(rows, steps, "failed") };
}

function overTime(rows: readonly Row[], steps: TimeBuckets): CountSeries {
  const from = formatRfc3339(steps.first * steps.stepMs);
  return { from, step_ms: steps.stepMs, counts: sumByBucket(rows, steps) };
}

/**
 * Returns the histograms of upcoming scheduled starts and retries.
 *
 * @param hasAny false if nothing is scheduled or failing, which skips the queries
 */
export async function readUpcomingHistograms(
  source: InvocationRowSource,
  nowMs: number,
  hasAny: boolean,
): Promise<UpcomingWorkCounts> {
  const steps = { first: Math.floor(nowMs / MINUTE_MS), length: MINUTES_AHEAD, stepMs: MINUTE_MS };
  const at = "CASE state WHEN 'scheduled' THEN scheduled_start_at ELSE next_retry_at END";
  const rows = !hasAny
    ? []
    : await readCachedPerState(
        source,
        { name: "due", states: ["scheduled", "failing"] },
        (isInState) => `
    SELECT state, target_service_name AS service, target_handler_name AS handler,
      count(*) AS count, epoch_ms(${at}) // ${MINUTE_MS} AS step
    FROM ${source.table} WHERE ${isInState}
      AND ${at} < ${timestampSql((steps.first + steps.length) * MINUTE_MS)}
    GROUP BY ALL ORDER BY count DESC, step, service, handler`,
      );
  const { scheduled = [], failing = [] } = Object.groupBy(rows, ({ state }) => String(state));
  const [most] = scheduled;
  return {
    starts: overTime(scheduled, steps),
    retries: overTime(failing, steps),
    most:
      most === undefined
        ? null
        : {
            service: String(most["service"]),
            handler: String(most["handler"]),
            count: Number(most["count"]),
            at: formatRfc3339(Math.max(steps.first, Number(most["step"])) * MINUTE_MS),
          },
  };
}
