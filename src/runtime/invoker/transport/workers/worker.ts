/**
 * The choice of a worker, which all transports share.
 *
 * A call goes to the worker with the fewest open calls. That alone avoids slow workers, but it
 * floods a new one, and prefers one that fails quickly. So both count as busier than they are, in
 * proportion to the load of the others. Since the penalties are relative, no worker is ever
 * excluded, and a fault that all share changes nothing.
 */

import { hideSignedTokens, shortenText } from "#core/model/index";

/** A new worker reaches its full share of calls over this time. */
const SLOW_START_MS = 10_000;
/** The weight of the latest outcome in a worker's failure rate. */
const OUTCOME_WEIGHT_MIN = 0.25;
/**
 * Each node finds and tries a sick worker by its own calls, which may be few. So two failures in a
 * row count as an outage. The first trial comes this much later, which makes up for those two.
 */
const OUTAGE_HOLD_MS = 15_000;
/** A worker that has recovered within this time is flaky, so chance explains such failures. */
const FLAKY_MS = 60_000;
/** Without calls, a failure rate halves in this time, so that the worker is tried again. */
const FAILURE_HALF_LIFE_MS = 15_000;
/** A failure rate of one in this many weighs as much as the usual load. */
const FAILURE_PENALTY = 3;
const FAILURE_RATE_MIN = 0.01;
/** A rate of exactly one would round to more than that of a worker that keeps failing. */
const PENALIZED_RATE_MAX = 0.999;
const FAILURE_LENGTH_MAX = 200;

/** The counts that operators see. Workers without a name share those of their address. */
export interface WorkerCounts {
  readonly name: string;
  readonly address: string | undefined;
  openCalls: number;
  calls: number;
  failures: number;
  lastFailure: string | undefined;
}

/** Whatever is likely to be one process: a connection, an address, or a process with a name. */
export class Worker {
  static #turns = 0;
  readonly counts: WorkerCounts;
  openCalls = 0;
  /** The time since which no call is open. It is valid only while `openCalls` is zero. */
  idleSinceMs: number;
  /** Orders the workers by their latest call. */
  lastTurn = 0;
  readonly #sinceMs: number;
  #outcomes = 0;
  #failureRate = 0;
  #ratedAtMs = 0;
  /** Each start and outcome renews this, so a trial call holds back others until its outcome. */
  #decaysFromMs = 0;
  /** The latest time at which two calls in a row succeeded while there was a failure rate. */
  #recoveredAtMs = Number.NEGATIVE_INFINITY;
  /** True if the latest call has failed. */
  #hasFailed = false;

  constructor(counts: WorkerCounts, nowMs: number) {
    this.counts = counts;
    this.#sinceMs = nowMs;
    this.idleSinceMs = nowMs;
  }

  begin(): void {
    this.openCalls += 1;
    this.counts.openCalls += 1;
    this.lastTurn = ++Worker.#turns;
    if (this.#failureRate > 0) this.#decaysFromMs = performance.now();
  }

  end(): void {
    this.openCalls -= 1;
    this.counts.openCalls -= 1;
    if (this.openCalls === 0) this.idleSinceMs = performance.now();
  }

  /** Hands an open call to the worker that has turned out to serve it, and returns that one. */
  passTo(actual: Worker): Worker {
    if (actual === this) return this;
    this.end();
    actual.begin();
    return actual;
  }

  /** @param failure the reason why the call has failed, or undefined for a success */
  noteOutcome(failure: string | undefined): void {
    this.counts.calls += 1;
    this.#outcomes += 1;
    if (failure === undefined && this.#failureRate === 0) return;
    const nowMs = performance.now();
    const failsAgain = failure !== undefined && this.#hasFailed;
    if (failure === undefined && !this.#hasFailed) this.#recoveredAtMs = nowMs;
    const isOutage = failsAgain && nowMs - this.#recoveredAtMs >= FLAKY_MS;
    const weight = isOutage ? 1 : Math.max(OUTCOME_WEIGHT_MIN, 1 / this.#outcomes);
    // The rate decays only so that the worker is tried again. If that fails too, it stays.
    const before = this.#failureRate * (failsAgain ? 1 : decayAfter(nowMs - this.#ratedAtMs));
    const rate = before * (1 - weight) + (failure === undefined ? 0 : weight);
    this.#decaysFromMs = isOutage && before < 1 ? nowMs + OUTAGE_HOLD_MS : nowMs;
    this.#hasFailed = failure !== undefined;
    this.#failureRate = rate < FAILURE_RATE_MIN ? 0 : rate;
    this.#ratedAtMs = nowMs;
    if (failure === undefined) return;
    this.counts.failures += 1;
    this.counts.lastFailure = shortenText(hideSignedTokens(failure), FAILURE_LENGTH_MAX);
  }

  failureRate(nowMs: number): number {
    if (this.#failureRate === 0) return 0;
    return this.#failureRate * decayAfter(Math.max(0, nowMs - this.#decaysFromMs));
  }

  /** True if the worker's last calls have failed so often that it gets only trial calls. */
  get isSick(): boolean {
    return this.#failureRate * FAILURE_PENALTY >= 1;
  }

  /** Falls from one to zero during the slow start. */
  newness(nowMs: number): number {
    return Math.max(0, 1 - (nowMs - this.#sinceMs) / SLOW_START_MS);
  }
}

/** Returns a candidate whose worker should get the next call. Equal workers take turns. */
export function chooseWorker<T extends { readonly worker: Worker }>(
  candidates: readonly T[],
  nowMs: number,
): T | undefined {
  if (candidates.length <= 1) return candidates[0];
  const usualLoad = usualLoadOf(candidates, nowMs);
  let chosen: T | undefined;
  let least = Number.POSITIVE_INFINITY;
  for (const candidate of candidates) {
    const { worker } = candidate;
    const rate = Math.min(worker.failureRate(nowMs), PENALIZED_RATE_MAX);
    const load =
      worker.openCalls +
      Math.floor(worker.newness(nowMs) * usualLoad) +
      Math.floor(rate * FAILURE_PENALTY * (usualLoad + 1));
    if (load > least || (load === least && worker.lastTurn >= (chosen as T).worker.lastTurn))
      continue;
    chosen = candidate;
    least = load;
  }
  return chosen;
}

/** Averages the open calls of sound workers, since those that fail quickly have few. */
function usualLoadOf(candidates: readonly { readonly worker: Worker }[], nowMs: number): number {
  let calls = 0;
  let weights = 0;
  for (const { worker } of candidates) {
    const weight = (1 - worker.failureRate(nowMs)) ** 4 + Number.EPSILON;
    calls += worker.openCalls * weight;
    weights += weight;
  }
  return calls / weights;
}

function decayAfter(elapsedMs: number): number {
  return 0.5 ** (elapsedMs / FAILURE_HALF_LIFE_MS);
}
