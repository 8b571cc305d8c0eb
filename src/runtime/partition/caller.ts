import type { Scheduler } from "#base/clock";

/** A caller that waits for a response, and may disconnect before it arrives. */
export interface WaitingCaller {
  /**
   * Runs the callback once when the caller leaves, or immediately if it has already left. Replaces
   * any earlier callback.
   */
  onAbandoned(callback: () => void): void;
}

/** Adapts an abort signal to a `WaitingCaller`, which leaves when the signal aborts. */
export function waitingCallerOfSignal(signal: AbortSignal): WaitingCaller {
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
 * Wraps a caller so that its disconnect is reported `acceptMs` late. That gives a leader time to
 * accept the request; after that time, the request is no longer resent to another leader.
 */
export function withDelayedAbandon(
  caller: WaitingCaller,
  scheduler: Scheduler,
  acceptMs: number,
): WaitingCaller {
  return {
    onAbandoned: (callback) => caller.onAbandoned(() => void scheduler.after(acceptMs, callback)),
  };
}
