/** Loads a server until more load no longer makes it faster. */
import type { JobResult } from "./load/jobs.ts";
import { watchHelperThreads } from "./process-usage.ts";
import type { Target } from "./servers.ts";

export interface WarmUpOptions {
  /** Names the server in the output. */
  readonly label: string;
  readonly target: Target;
  readonly pids: readonly number[];
  /** The warm-up ends after this time, even if the server is not warm. */
  readonly secondsMax: number;
  /** Keeps the server busy for a time, and counts from the first request to the last answer. */
  readonly load: (durationMs: number) => Promise<Pick<JobResult, "answers" | "seconds">>;
}

/** One stretch of load. */
interface Slice {
  readonly perSecond: number;
  /** The share of V8's helper threads in the server's CPU time. */
  readonly helperShare: number;
}

const SLICE_MS = 2_500;
/** The helper threads also collect garbage, so they keep a small share. */
const HELPER_SHARE_MAX = 0.05;
/** A rate is steady if it is at most this much above the best earlier one. */
const RATE_GAIN_MAX = 1.05;
/** V8 compiles in bursts, so one quiet slice proves nothing. */
const QUIET_SLICES = 2;

/** Stet is warm when V8 has stopped compiling, and Restate when its rate has stopped rising. */
function isWarm(target: Target, slices: readonly Slice[]): boolean {
  if (slices.length < QUIET_SLICES) return false;
  const latest = slices.slice(-QUIET_SLICES);
  if (target === "stet") return latest.every(({ helperShare }) => helperShare <= HELPER_SHARE_MAX);
  const best = Math.max(...slices.slice(0, -QUIET_SLICES).map(({ perSecond }) => perSecond));
  return latest.every(({ perSecond }) => perSecond <= best * RATE_GAIN_MAX);
}

/** Prints its progress, and resolves with a sentence for the report. */
export async function warmUp(options: WarmUpOptions): Promise<string> {
  const { label, target, pids, secondsMax, load } = options;
  const slices: Slice[] = [];
  let [calls, seconds, state] = [0, 0, ""];
  while (!isWarm(target, slices) && seconds < secondsMax) {
    const helpers = watchHelperThreads(pids);
    const result = await load(Math.min(SLICE_MS, secondsMax * 1_000));
    const helperShare = helpers();
    const perSecond = result.answers / result.seconds;
    slices.push({ perSecond, helperShare });
    calls += result.answers;
    seconds += result.seconds;
    state = `${calls} calls in ${seconds.toFixed(0)} s, now ${perSecond.toFixed(0)}/s`;
    if (target === "stet") state += `, V8's threads ${(helperShare * 100).toFixed(0)}% of the CPU`;
    console.error(`Warming ${label}: ${state}`);
  }
  const verdict = isWarm(target, slices) ? "warm" : "NOT WARM (see --warm-up)";
  return `${label} is ${verdict} after ${state}`;
}
