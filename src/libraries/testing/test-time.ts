import type { Clock, ScheduledCall, Scheduler } from "#base/clock";

interface Pending {
  readonly dueMs: number;
  readonly run: () => void;
  timer: NodeJS.Timeout | undefined;
}

/** The longest delay that `setTimeout` supports. Longer timers are armed again. */
const DELAY_MS_MAX = 2 ** 31 - 1;
/**
 * The wall-clock time at which the monotonic clock is zero, rounded to whole milliseconds so that a
 * jump to a given time reaches it exactly on both clocks.
 */
const ORIGIN_MS = Math.floor(performance.timeOrigin);

/**
 * The clocks and timers of a test server. They follow real time, but can stop and jump ahead.
 *
 * While the clock is stopped, timers still fire after their real delay, so only code that checks
 * the clock for a deadline keeps waiting. After a jump, all timers that have become due fire in
 * order.
 */
export class TestClock implements Clock, Scheduler {
  readonly #pending = new Set<Pending>();
  /** The amount by which this clock is ahead of real time. */
  #aheadMs = 0;
  /** The monotonic time at which the clock is stopped, or undefined while it runs. */
  #stoppedAtMs: number | undefined;
  /** The reasons for which the clock is stopped. It runs again when none is left. */
  readonly #reasons = new Set<unknown>();

  /** Returns the time since the start of this process, including the jumps. */
  monotonicMs(): number {
    return this.#stoppedAtMs ?? this.#realMs();
  }

  nowMs(): number {
    return ORIGIN_MS + this.monotonicMs();
  }

  /**
   * Converts a monotonic time to wall-clock time, rounded up to the first `nowMs` at which it has
   * been reached.
   */
  momentOf(monotonicMs: number): number {
    return ORIGIN_MS + Math.ceil(monotonicMs);
  }

  stop(reason: unknown): void {
    this.#reasons.add(reason);
    this.#stoppedAtMs ??= this.#realMs();
  }

  /** Removes a reason to stop. If it was the last, the clock resumes from where it stopped. */
  run(reason: unknown): void {
    this.#reasons.delete(reason);
    if (this.#stoppedAtMs === undefined || this.#reasons.size > 0) return;
    this.#aheadMs += this.#stoppedAtMs - this.#realMs();
    this.#stoppedAtMs = undefined;
  }

  /**
   * Jumps ahead, and resolves when the due timers have fired. Work that they started may still be
   * running.
   */
  async leap(durationMs: number): Promise<void> {
    if (this.#stoppedAtMs === undefined) this.#aheadMs += durationMs;
    else this.#stoppedAtMs += durationMs;
    const nowMs = this.monotonicMs();
    const due = [...this.#pending].filter(({ dueMs }) => dueMs <= nowMs);
    for (const pending of due.toSorted((a, b) => a.dueMs - b.dueMs)) {
      this.#fire(pending);
      await new Promise((resolve) => setImmediate(resolve));
    }
    for (const pending of this.#pending) this.#arm(pending);
  }

  after(delayMs: number, run: () => void): ScheduledCall {
    const pending = { dueMs: this.monotonicMs() + Math.max(0, delayMs), run, timer: undefined };
    this.#pending.add(pending);
    this.#arm(pending);
    return {
      cancel: () => {
        clearTimeout(pending.timer);
        this.#pending.delete(pending);
      },
    };
  }

  /** Cancels all pending timers. */
  close(): void {
    for (const { timer } of this.#pending) clearTimeout(timer);
    this.#pending.clear();
  }

  #realMs(): number {
    return Math.floor(performance.now()) + this.#aheadMs;
  }

  #arm(pending: Pending): void {
    clearTimeout(pending.timer);
    const delayMs = Math.max(0, pending.dueMs - this.monotonicMs());
    const run = (): void => {
      if (delayMs > DELAY_MS_MAX) this.#arm(pending);
      else this.#fire(pending);
    };
    pending.timer = setTimeout(run, Math.min(delayMs, DELAY_MS_MAX)).unref();
  }

  #fire(pending: Pending): void {
    if (!this.#pending.delete(pending)) return;
    clearTimeout(pending.timer);
    pending.run();
  }
}
