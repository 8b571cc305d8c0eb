/**
 * Computes the trend of each failure cause: growing, steady, recovering or over. The SQL index
 * records when each invocation began to fail for a cause, but not which invocations have stopped
 * failing. So the node also remembers the counts that it reported earlier.
 */
import type { InvocationSummary, ProblemCause } from "#core/api-types/lists";

const MINUTE_MS = 60_000;
/** A failure cause's trend compares its current count with that of this many minutes ago. */
const TREND_MINUTES = 5;
/** A cause of terminal failures gets the trend "over" after this long without a new failure. */
const OVER_MS = 30 * MINUTE_MS;
/**
 * A failure cause counts as growing or recovering only if its number of invocations has changed by
 * more than this fraction.
 */
const SHARE_MIN = 0.05;
/**
 * A failure cause is growing if its failure rate has risen by more than this factor, and recovering
 * if the rate has fallen by more than the factor squared. The threshold is high because rates
 * fluctuate more than counts.
 */
const RATE_FACTOR = 1.5;
const RATE_DIFFERENCE_MIN = 3;

/** The highest count seen in each minute, keyed by minutes since the epoch. */
type Peaks = Map<number, number>;

export class FailureCauseTrends {
  #peaks = new Map<string, Peaks>();

  /**
   * Adds a trend to each failure cause, and moves the causes whose trend is "over" to the end of
   * the list.
   */
  add({
    causes,
    as_of,
    ended,
  }: Pick<InvocationSummary, "causes" | "as_of" | "ended">): readonly ProblemCause[] {
    const first = Date.parse(ended.last_hour.from) / MINUTE_MS;
    const before = this.#peaks;
    this.#peaks = new Map();
    const judged = causes.map((cause): ProblemCause => {
      if (cause.state === "failed") return { ...cause, trend: trendOfRate(cause, as_of) };
      const { fingerprint, count, history } = cause;
      const peaks: Peaks = before.get(fingerprint) ?? new Map();
      const last = first + history.length - 1;
      peaks.set(last, Math.max(count, peaks.get(last) ?? 0));
      for (const minute of peaks.keys()) if (minute < first) peaks.delete(minute);
      this.#peaks.set(fingerprint, peaks);
      const seen = history.map((known, index) => Math.max(known, peaks.get(first + index) ?? 0));
      return { ...cause, history: seen.with(-1, count), trend: trendOfCount(count, seen) };
    });
    return judged.sort(
      (one, other) => Number(one.trend === "over") - Number(other.trend === "over"),
    );
  }
}

function trendOfCount(count: number, history: readonly number[]): ProblemCause["trend"] {
  const recent = history.slice(-TREND_MINUTES - 1);
  if (count < Math.max(...recent) * (1 - SHARE_MIN)) return "recovering";
  // A cause whose invocation count equals that of two minutes ago has levelled off, and is not
  // growing.
  const isLevel = recent.at(-3) === count;
  return !isLevel && count > (recent[0] ?? 0) * (1 + SHARE_MIN) ? "growing" : "steady";
}

function trendOfRate({ history, last_at }: ProblemCause, now: string): ProblemCause["trend"] {
  if (Date.parse(now) - Date.parse(last_at) > OVER_MS) return "over";
  const sum = (counts: readonly number[]) => counts.reduce((all, count) => all + count, 0);
  const recent = sum(history.slice(-TREND_MINUTES));
  const earlier = sum(history.slice(-2 * TREND_MINUTES, -TREND_MINUTES));
  if (recent === 0) return "recovering";
  if (Math.abs(recent - earlier) < RATE_DIFFERENCE_MIN) return "steady";
  if (recent > earlier * RATE_FACTOR) return "growing";
  return earlier > recent * RATE_FACTOR * RATE_FACTOR ? "recovering" : "steady";
}
