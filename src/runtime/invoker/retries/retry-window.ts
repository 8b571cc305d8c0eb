import type { ActiveInvocation } from "../active-invocation.ts";

/** Maximum of started retries that the deployment may not have received yet (see `isTaken`). */
const UNTAKEN_MAX = 512;
/** Interval between two checks of which retries the deployment has received. */
export const WINDOW_CHECK_INTERVAL_MS = 50;
/**
 * A request without a response counts as received after this time, since some deployments respond
 * only when the handler ends.
 */
const TAKEN_MS = 250;
const WINDOW_MAX = 32_768;
/**
 * Growth for each success. It is steep because a long handler shows its first success late: one
 * window of 1,024 successes allows 17,000 retries.
 */
const GROWTH = 16;
/** Reduction for each failure. The window shrinks if more than a fifth of the retries fail. */
const REDUCTION = 4 * GROWTH;
/** After this time a request no longer counts against the window: its handler is just slow. */
const LONG_MS = 60_000;

/**
 * Bounds the retries that a deployment has not responded to. `RetryBacklog` paces the due retries
 * of a service with it, and `DeploymentOutages` the retries that start ahead of their backoff.
 *
 * A late response can mean a long handler, which needs a wide window, or a queue inside the
 * deployment, which a wide window makes longer. So the window grows only for a success that cannot
 * have waited in such a queue: it took at most twice as long as the fastest, or it has overtaken
 * half of the other retries.
 */
export class RetryWindow {
  /** The retries without a response, in the order of their start. */
  readonly #unanswered = new Set<ActiveInvocation>();
  readonly #sizeMin: number;
  /** The number of retries that may lack a response. */
  #size: number;
  /**
   * The number of retries without a response at which `#unanswered` must be checked again, before
   * more retries start.
   */
  #capacity: number;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #fastestMs = Number.POSITIVE_INFINITY;

  /** The window begins at its minimum, since more would only slow a deployment that is behind. */
  constructor(sizeMin: number) {
    this.#sizeMin = sizeMin;
    this.#size = sizeMin;
    this.#capacity = Math.min(sizeMin, UNTAKEN_MAX);
  }

  /** Whether successes have shown that the deployment can take more than the minimum. */
  get hasGrown(): boolean {
    return this.#size > this.#sizeMin;
  }

  /** Adds a retry that starts now. It replaces an earlier retry of the same invocation. */
  add(active: ActiveInvocation): void {
    this.#unanswered.delete(active);
    this.#unanswered.add(active);
  }

  /** @param nowMs the monotonic time */
  hasCapacity(nowMs: number): boolean {
    const unanswered = this.#unanswered;
    if (unanswered.size < this.#capacity) return true;
    // A small window is cheap to check, and the interval would slow the retries of short calls.
    const isLarge = unanswered.size >= UNTAKEN_MAX;
    if (isLarge && nowMs - this.#checkedAtMs < WINDOW_CHECK_INTERVAL_MS) return false;
    this.#checkedAtMs = nowMs;
    this.#resize();
    let taken = 0;
    for (const active of unanswered) {
      if (isTaken(active, nowMs - LONG_MS)) unanswered.delete(active);
      else if (isTaken(active, nowMs - TAKEN_MS)) taken++;
    }
    this.#capacity = Math.min(this.#size, taken + UNTAKEN_MAX);
    return unanswered.size < this.#capacity;
  }

  #resize(): void {
    let size = this.#size;
    let overtaken = 0;
    for (const active of this.#unanswered) {
      if (active.answeredAtMs !== undefined) {
        const waitMs = active.answeredAtMs - active.startedAtMs;
        this.#fastestMs = Math.min(this.#fastestMs, waitMs);
        const hasOvertaken = 2 * overtaken >= this.#unanswered.size;
        if (hasOvertaken || waitMs <= 2 * this.#fastestMs) size += GROWTH;
      } else if (hasEnded(active)) size -= REDUCTION;
      else overtaken++;
    }
    this.#size = Math.max(this.#sizeMin, Math.min(size, WINDOW_MAX));
  }
}

/**
 * Whether the deployment can be assumed to have a retry: its response has begun, or its stream was
 * opened for an attempt that started by `sentByMs`. Also true once the attempt has ended.
 */
function isTaken(active: ActiveInvocation, sentByMs: number): boolean {
  const { stream, startedAtMs, answeredAtMs } = active;
  if (answeredAtMs !== undefined || hasEnded(active)) return true;
  return stream !== undefined && (stream.hasHead || startedAtMs <= sentByMs);
}

function hasEnded({ phase }: ActiveInvocation): boolean {
  return phase === "over" || phase === "recording" || phase === "backing-off";
}
