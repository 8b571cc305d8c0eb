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
export const WINDOW_MAX = 32_768;
/**
 * Growth for each success. It is steep because a long handler shows its first success late: one
 * window of 1,024 successes allows 17,000 retries.
 */
const GROWTH = 16;
/** Reduction for each failure. The window shrinks if more than a fifth of the retries fail. */
const REDUCTION = 4 * GROWTH;
/** A full window at least doubles in each period without signs of a queue or of failures. */
const PERIOD_MS = 500;
/** After this time a request no longer counts against the window: its handler is just slow. */
const LONG_MS = 60_000;

/**
 * Bounds the retries that a deployment has not responded to. `RetryQueue` paces its retries
 * with it.
 *
 * A late response can mean a long handler, which needs a wide window, or a queue inside the
 * deployment, which a wide window makes longer. So the window grows only for a success that cannot
 * have waited in such a queue: it took at most twice as long as the fastest, or it has overtaken
 * half of the other retries. Long handlers show their first success late, so it also grows with
 * time, unless responses come in the order of the requests.
 */
export class RetryWindow {
  /**
   * The retries whose outcome has not been counted, in the order of their start. One that has its
   * response head takes no space in the window, but stays until its outcome is known.
   */
  readonly #retries = new Set<ActiveInvocation>();
  readonly #sizeMin: number;
  readonly #leadMs: number;
  /** The number of retries that may lack a response. */
  #size: number;
  /** The size at which `#retries` must be checked again, before more retries start. */
  #capacity: number;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #periodAtMs: number | undefined;
  /** The outcomes of this period that were failures or came in order, minus the others. */
  #strain = 0;
  #fastestMs = Number.POSITIVE_INFINITY;

  /**
   * The window begins at its minimum, since more would only slow a deployment that is behind.
   * @param leadMs makes the first period longer, so that the first outcomes fall into it
   */
  constructor(sizeMin: number, leadMs = 0) {
    this.#leadMs = leadMs;
    this.#sizeMin = sizeMin;
    this.#size = sizeMin;
    this.#capacity = Math.min(sizeMin, UNTAKEN_MAX);
  }

  /** Adds a retry that starts now. It replaces an earlier retry of the same invocation. */
  add(active: ActiveInvocation): void {
    this.#retries.delete(active);
    this.#retries.add(active);
  }

  /**
   * Returns how many more retries may start.
   * @param kept the retries that the caller has started, but not added yet
   */
  room(nowMs: number, kept = 0): number {
    const retries = this.#retries;
    const left = () => this.#capacity - retries.size - kept;
    // A small window is cheap to check, and the interval would slow the retries of short calls.
    const isLarge = retries.size > UNTAKEN_MAX;
    if (left() > 0 || (isLarge && nowMs - this.#checkedAtMs < WINDOW_CHECK_INTERVAL_MS))
      return left();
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
    this.#periodAtMs ??= nowMs + this.#leadMs;
    if (nowMs - this.#periodAtMs >= PERIOD_MS) {
      const isFull = 2 * (waiting - untaken) >= this.#size;
      const grown = Math.min(this.#size + Math.max(this.#size, UNTAKEN_MAX), WINDOW_MAX);
      if (isFull && this.#strain <= 0) this.#size = grown;
      [this.#periodAtMs, this.#strain] = [nowMs, 0];
    }
    this.#capacity = retries.size + Math.min(this.#size - waiting, UNTAKEN_MAX - untaken);
    return left();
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
        this.#strain += 8 * overtaken < this.#retries.size ? 1 : -1;
      } else if (hasEnded(active)) {
        // A retry that waits for its limits has not failed. Its grant adds it again.
        if (active.limits?.isAsking === true) continue;
        size -= REDUCTION;
        this.#strain += REDUCTION / GROWTH;
      } else if (active.stream?.hasHead !== true) overtaken++;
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
