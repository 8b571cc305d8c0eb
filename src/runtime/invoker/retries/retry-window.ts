import type { ActiveInvocation } from "../active-invocation.ts";

/** Maximum of started retries that the deployment may not have received yet. */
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
  /**
   * The retries whose outcome has not been counted, in the order of their start. One that has its
   * response head takes no space in the window, but stays until its outcome is known.
   */
  readonly #retries = new Set<ActiveInvocation>();
  readonly #sizeMin: number;
  /** The number of retries that may lack a response. */
  #size: number;
  /** The size at which `#retries` must be checked again, before more retries start. */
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
    this.#retries.delete(active);
    this.#retries.add(active);
  }

  /** @param nowMs the monotonic time */
  hasCapacity(nowMs: number): boolean {
    const retries = this.#retries;
    if (retries.size < this.#capacity) return true;
    // A small window is cheap to check, and the interval would slow the retries of short calls.
    const isLarge = retries.size >= UNTAKEN_MAX;
    if (isLarge && nowMs - this.#checkedAtMs < WINDOW_CHECK_INTERVAL_MS) return false;
    this.#checkedAtMs = nowMs;
    this.#resize();
    let [waiting, untaken] = [0, 0];
    for (const active of retries) {
      if (isSettled(active, nowMs - LONG_MS)) retries.delete(active);
      else if (active.stream?.hasHead !== true) {
        waiting++;
        if (!isSent(active, nowMs - TAKEN_MS)) untaken++;
      }
    }
    this.#capacity = retries.size + Math.min(this.#size - waiting, UNTAKEN_MAX - untaken);
    return retries.size < this.#capacity;
  }

  #resize(): void {
    let size = this.#size;
    let overtaken = 0;
    for (const active of this.#retries) {
      if (active.answeredAtMs !== undefined) {
        const waitMs = active.answeredAtMs - active.startedAtMs;
        this.#fastestMs = Math.min(this.#fastestMs, waitMs);
        const hasOvertaken = 2 * overtaken >= this.#retries.size;
        if (hasOvertaken || waitMs <= 2 * this.#fastestMs) size += GROWTH;
      } else if (hasEnded(active)) size -= REDUCTION;
      else if (active.stream?.hasHead !== true) overtaken++;
    }
    this.#size = Math.max(this.#sizeMin, Math.min(size, WINDOW_MAX));
  }
}

/** Whether a retry has succeeded or failed, or was sent by `sentByMs` and is no longer awaited. */
function isSettled(active: ActiveInvocation, sentByMs: number): boolean {
  return active.answeredAtMs !== undefined || hasEnded(active) || isSent(active, sentByMs);
}

/** Whether a retry has a stream, for an attempt that started by `byMs`. */
function isSent({ stream, startedAtMs }: ActiveInvocation, byMs: number): boolean {
  return stream !== undefined && startedAtMs <= byMs;
}

function hasEnded({ phase }: ActiveInvocation): boolean {
  return phase === "over" || phase === "recording" || phase === "backing-off";
}
