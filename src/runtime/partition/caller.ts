import type { Scheduler } from "#base/clock";

/** A caller that waits for a response, and may disconnect before it arrives. */
export interface Caller {
  /**
   * Runs the callback once when the caller leaves, or immediately if it has already left. Replaces
   * any earlier callback.
   */
  onAbandoned(callback: () => void): void;
}

/** Adapts an abort signal to a `Caller`, which leaves when the signal aborts. */
export function callerOf(signal: AbortSignal): Caller {
  let current: (() => void) | undefined;
  return {
    onAbandoned(callback) {
      if (signal.aborted) {
        callback();
        return;
      }
      if (current === undefined) {
        signal.addEventListener("abort", () => current?.(), { once: true });
      }
      current = callback;
    },
  };
}

/**
 * Wraps a caller so that a disconnect is reported only after `acceptMs`. That gives a leader time
 * to accept the request. After it, the request is no longer resent to another leader.
 */
export function withDelayedAbandon(caller: Caller, scheduler: Scheduler, acceptMs: number): Caller {
  return {
    onAbandoned: (callback) => caller.onAbandoned(() => void scheduler.after(acceptMs, callback)),
  };
}
