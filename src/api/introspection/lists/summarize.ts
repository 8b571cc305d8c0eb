import { plural } from "#base/plural";
import type {
  CompletionStats,
  DeploymentRunCounts,
  HandlerSummary,
  InvocationSummary,
  StateCounts,
} from "#core/api-types/lists";
import {
  INVOCATION_STATES,
  type InvocationDisplayState,
  UNFINISHED_STATES,
} from "#core/filter-words/index";
import { findProblemCauses } from "./causes.ts";
import { HAS_OWN_RESULT_SQL, IS_UNFINISHED_SQL } from "./conditions.ts";
import {
  type InvocationRowSource,
  type Row,
  readCachedPerState,
  timestampAgoSql,
} from "./row-source.ts";
import {
  countEndedPerMinute,
  MINUTE_MS,
  readEndedHistograms,
  readUpcomingHistograms,
  sumByBucket,
  timeBucketsEndingAt,
} from "./timeline.ts";

const HANDLERS_MAX = 500;
const DEPLOYMENTS_MAX = 200;
/**
 * If more invocations than this ended in five minutes, their statistics are cached instead of
 * computed for every response.
 */
const BUSY_RUNS = 20_000;
const WINDOWS = {
  last_5_minutes: 5 * MINUTE_MS,
  last_hour: 60 * MINUTE_MS,
  last_day: 24 * 60 * MINUTE_MS,
} as const;
type Window = keyof typeof WINDOWS;
const NOTHING: CompletionStats = {
  ended: 0,
  failed: 0,
  per_second: 0,
  median_ms: null,
  p95_ms: null,
};

/**
 * Builds the summary: the counts of all invocations, statistics per handler, and the causes of
 * problems.
 */
export async function summarizeInvocations(
  source: InvocationRowSource,
  removed: readonly string[] = [],
): Promise<Omit<InvocationSummary, "as_of" | "indexing">> {
  const handler = "target_service_name AS service, target_handler_name AS handler, state";
  const open = await readCachedPerState(
    source,
    { name: "open", states: UNFINISHED_STATES },
    (isInState) => `
    SELECT ${handler}, pinned_deployment_id AS deployment, count(*) AS count
    FROM ${source.table} WHERE ${isInState} GROUP BY ALL`,
  );
  const ended = await source.recall(
    "ended",
    `
    SELECT ${handler}, count(*) AS count
    FROM ${source.table} WHERE NOT ${IS_UNFINISHED_SQL} AND ${HAS_OWN_RESULT_SQL} GROUP BY ALL`,
  );
  const counted = [...open, ...ended];
  const total = sumCountsByState(counted);
  const byHandler = Map.groupBy(counted, ({ service, handler }) => nameOf(service, handler));
  const nowMs = Date.now();
  const hour = timeBucketsEndingAt(nowMs);
  const minutes = await countEndedPerMinute(source, hour);
  const lately = sumByBucket(minutes, hour).slice(-5);
  const paces = await readPaces(source, lately.reduce((sum, count) => sum + count) > BUSY_RUNS);
  const minutesOf = Map.groupBy(minutes, ({ service, handler }) => nameOf(service, handler));
  const handlers = [...byHandler].map(([name, rows]): HandlerSummary => {
    return {
      service: String(rows[0]?.["service"]),
      handler: String(rows[0]?.["handler"]),
      counts: sumCountsByState(rows),
      last_5_minutes: paces.last_5_minutes.get(name) ?? NOTHING,
      last_hour: paces.last_hour.get(name) ?? NOTHING,
      last_day: paces.last_day.get(name) ?? NOTHING,
      per_minute: sumByBucket(minutesOf.get(name) ?? [], hour),
    };
  });
  handlers.sort((left, right) => weightOf(right) - weightOf(left));
  const causes = await findProblemCauses(source, { counts: total, removed, hour });
  const stranded = causes.filter(({ state }) => state === "waiting");
  const strandedCount = stranded.reduce((sum, { count }) => sum + count, 0);
  return {
    sentence: sentenceOf({ ...total, stranded: strandedCount }, source.isWhole),
    counts: total,
    handlers: handlers.slice(0, HANDLERS_MAX),
    has_more_handlers: handlers.length > HANDLERS_MAX,
    deployments: deploymentsOf(open),
    causes,
    ended: await readEndedHistograms(source, minutes, hour),
    due: await readUpcomingHistograms(
      source,
      nowMs,
      (total.scheduled ?? 0) + (total.failing ?? 0) > 0,
    ),
  };
}

function nameOf(service: unknown, handler: unknown): string {
  return `${String(service)}/${String(handler)}`;
}

/** Adds up rows with a `state` and a `count`. */
export function sumCountsByState(rows: readonly Row[]): StateCounts {
  const counts = new Map<InvocationDisplayState, number>();
  for (const { state, count } of rows) {
    // The cast is safe: the SQL index stores only valid invocation states.
    const word = state as InvocationDisplayState;
    counts.set(word, (counts.get(word) ?? 0) + Number(count));
  }
  const present = INVOCATION_STATES.filter((state) => counts.has(state));
  return Object.fromEntries(present.map((state) => [state, counts.get(state)]));
}

/**
 * Returns a handler's sort weight: unfinished invocations count most, then those that ended in the
 * last day.
 */
function weightOf({ counts, last_day }: HandlerSummary): number {
  const inFlight = UNFINISHED_STATES.reduce((sum, state) => sum + (counts[state] ?? 0), 0);
  return inFlight * 1e9 + last_day.ended;
}

type Paces = ReadonlyMap<string, CompletionStats>;

async function readPaces(
  source: InvocationRowSource,
  isBusy: boolean,
): Promise<Readonly<Record<Window, Paces>>> {
  const took = "(epoch_us(completed_at) - epoch_us(coalesce(running_at, created_at))) // 1000";
  const read = async (window: Window): Promise<Paces> => {
    const statement = `
      SELECT target_service_name AS service, target_handler_name AS handler, count(*) AS ended,
        count(*) FILTER (completion_result = 'failure') AS failed,
        reservoir_quantile(${took}, [0.5, 0.95], 2000) AS took
      FROM ${source.table} WHERE completed_at > ${timestampAgoSql(WINDOWS[window])}
        AND ${HAS_OWN_RESULT_SQL}
      GROUP BY ALL`;
    const isShort = window === "last_5_minutes" && !isBusy;
    const rows = await (isShort ? source.read(statement) : source.recall(window, statement));
    return new Map(
      rows.map((row) => [nameOf(row["service"], row["handler"]), paceOf(row, window)]),
    );
  };
  return {
    last_5_minutes: await read("last_5_minutes"),
    last_hour: await read("last_hour"),
    last_day: await read("last_day"),
  };
}

function paceOf(row: Row, window: Window): CompletionStats {
  const { items } = row["took"] as { readonly items: readonly unknown[] };
  const ended = Number(row["ended"]);
  return {
    ended,
    failed: Number(row["failed"]),
    per_second: Number(((ended * 1_000) / WINDOWS[window]).toPrecision(3)),
    median_ms: Number(items[0]),
    p95_ms: Number(items[1]),
  };
}

/** Counts the unfinished invocations that are pinned to each deployment. */
function deploymentsOf(open: readonly Row[]): readonly DeploymentRunCounts[] {
  const pinned = open.filter(({ deployment }) => typeof deployment === "string");
  return [...Map.groupBy(pinned, ({ deployment }) => String(deployment))]
    .map(([id, found]) => ({ id, counts: sumCountsByState(found) }))
    .slice(0, DEPLOYMENTS_MAX);
}

const SENTENCES = [
  ["failing", "keeps failing", "keep failing"],
  ["paused", "is paused", "are paused"],
  ["stranded", "has lost its deployment", "have lost their deployment"],
  ["queued", "waits for its turn", "wait for their turn"],
  ["waiting", "waits for something outside", "wait for something outside"],
  ["scheduled", "starts later", "start later"],
  ["running", "is running", "are running"],
] as const;

/**
 * Builds the one-sentence summary of the invocation counts.
 * @param all the counts; `waiting` includes the `stranded` invocations, whose deployment was
 *   removed
 */
function sentenceOf(all: StateCounts & { readonly stranded: number }, isWhole: boolean): string {
  const counts = { ...all, waiting: (all.waiting ?? 0) - all.stranded };
  const parts = SENTENCES.flatMap(([state, one, many]) => {
    const count = counts[state] ?? 0;
    return count === 0 ? [] : [`${count.toLocaleString("en")} ${plural(count, one, many)}`];
  });
  if (isWhole) return parts.length === 0 ? "Nothing is under way." : `${parts.join(", ")}.`;
  if (parts.length === 0) return "Still counting; nothing runs at this moment.";
  return `${parts.join(", ")}; what waits or has ended is not counted yet.`;
}
