import type { Scheduler } from "#base/clock";

/** A caller that waits for an answer, and may leave before it is there. */
export interface Caller {
  /**
   * Runs the callback once when the caller has left, at once if that was before. Replaces an
   * earlier callback.
   */
  onAbandoned(callback: () => void): void;
}

/** The caller behind a signal that aborts when it leaves. */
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
 * Tells later that a caller has left: the leader has accepted its request by then, and no other
 * leader has to be given it again.
 */
export function acceptedFirst(caller: Caller, scheduler: Scheduler, acceptMs: number): Caller {
  return {
    onAbandoned: (callback) => caller.onAbandoned(() => void scheduler.after(acceptMs, callback)),
  };
}
