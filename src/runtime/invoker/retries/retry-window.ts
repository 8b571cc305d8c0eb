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
/**
 * The window is the number of retries that may lack a response. It begins at the minimum, since
 * more would only slow a deployment that is behind.
 */
const WINDOW_MIN = 1_024;
const WINDOW_MAX = 32_768;
/**
 * Growth for each success. It is steep because a long handler shows its first success late: one
 * full window of successes allows 17,000 retries.
 */
const GROWTH = 16;
/** Reduction for each failure. The window shrinks if more than a fifth of the retries fail. */
const REDUCTION = 4 * GROWTH;
/** After this time a request no longer counts against the window: its handler is just slow. */
const LONG_MS = 60_000;

/**
 * Bounds the retries from one `RetryBacklog` that their deployment has not responded to.
 *
 * A late response can mean a long handler, which needs a wide window, or a queue inside the
 * deployment, which a wide window makes longer. So the window grows only for a success that cannot
 * have waited in such a queue: it took at most twice as long as the fastest, or it has overtaken
 * half of the other retries.
 */
export class RetryWindow {
  /** The retries without a response, in the order of their start. */
  #unanswered: ActiveInvocation[] = [];
  #size = WINDOW_MIN;
  /**
   * The number of retries without a response at which `#unanswered` must be checked again, before
   * more retries start.
   */
  #capacity = UNTAKEN_MAX;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #fastestMs = Number.POSITIVE_INFINITY;

  add(active: ActiveInvocation): void {
    this.#unanswered.push(active);
  }

  /** @param nowMs the monotonic time */
  hasCapacity(nowMs: number): boolean {
    if (this.#unanswered.length < this.#capacity) return true;
    if (nowMs - this.#checkedAtMs < WINDOW_CHECK_INTERVAL_MS) return false;
    this.#checkedAtMs = nowMs;
    this.#resize();
    this.#unanswered = this.#unanswered.filter((active) => !isTaken(active, nowMs - LONG_MS));
    const taken = this.#unanswered.filter((active) => isTaken(active, nowMs - TAKEN_MS));
    this.#capacity = Math.min(this.#size, taken.length + UNTAKEN_MAX);
    return this.#unanswered.length < this.#capacity;
  }

  #resize(): void {
    let size = this.#size;
    let overtaken = 0;
    for (const active of this.#unanswered) {
      if (active.answeredAtMs !== undefined) {
        const waitMs = active.answeredAtMs - active.startedAtMs;
        this.#fastestMs = Math.min(this.#fastestMs, waitMs);
        const hasOvertaken = 2 * overtaken >= this.#unanswered.length;
        if (hasOvertaken || waitMs <= 2 * this.#fastestMs) size += GROWTH;
      } else if (hasEnded(active)) size -= REDUCTION;
      else overtaken++;
    }
    this.#size = Math.max(WINDOW_MIN, Math.min(size, WINDOW_MAX));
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
  return phase === "over" || phase === "backing-off";
}
