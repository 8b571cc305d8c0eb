/** Source of time. Real nodes read the system clock; simulations advance their own. */
export interface Clock {
  /** Milliseconds since the Unix epoch; may step backwards when the system clock is set. */
  nowMs(): number;
  /** Milliseconds of a clock that never goes backwards, from an arbitrary origin. */
  monotonicMs(): number;
  /**
   * Milliseconds that the event loop has waited for events, from an arbitrary origin. A simulated
   * clock lacks this, since only waiting advances it.
   */
  idleMs?(): number;
  /**
   * Calls a listener soon after `nowMs` has stepped far back, until the returned function is
   * called. Only a node's guarded clock has this.
   */
  onSetBack?(listener: () => void): () => void;
  /**
   * Returns true if the time has run for `STEADY_MS` without a jump.
   * Only a node's guarded clock has this.
   */
  isSteady?(): boolean;
}

/** A stored time that is further ahead than this comes from a wrong clock. */
export const FUTURE_MS_MIN = 60_000;
/** A time service corrects the clock of a machine that has just booted within this time. */
export const STEADY_MS = 120_000;

/** Returns true if something that has already happened bears a time well after the present. */
export function isInFuture(timeMs: number, nowMs: number): boolean {
  return timeMs > nowMs + FUTURE_MS_MIN;
}

/** Handle of a scheduled callback. */
export interface ScheduledCall {
  cancel(): void;
}

/**
 * Runs callbacks later. It is separate from `Clock`, since pure code may read a clock but not set
 * timers.
 */
export interface Scheduler {
  /** Calls `run` once, not before `delayMs` milliseconds have passed. */
  after(delayMs: number, run: () => void): ScheduledCall;
}
