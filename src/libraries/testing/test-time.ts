import type { Clock, ScheduledCall, Scheduler } from "#base/clock";

interface Pending {
  readonly dueMs: number;
  readonly run: () => void;
  timer: NodeJS.Timeout | undefined;
}

/** What a timer of the platform holds; later ones are armed again. */
const DELAY_MS_MAX = 2 ** 31 - 1;
/** Both clocks count whole milliseconds, so that a jump to a moment reaches it on each of them. */
const ORIGIN_MS = Math.floor(performance.timeOrigin);

/**
 * The clocks and timers of a test server: real time, which can stand still and jump ahead.
 *
 * While it stands still, timers run after their real delay, and find that it is not yet time: only
 * what waits for a moment waits on. After a jump, everything runs whose time has come, in order.
 */
export class TestTime implements Clock, Scheduler {
  readonly #pending = new Set<Pending>();
  /** By how much this time is ahead of the real one. */
  #aheadMs = 0;
  /** The monotonic time at which it stands. */
  #stoppedAtMs: number | undefined;
  /** Why it stands: it runs again when no reason is left. */
  readonly #reasons = new Set<unknown>();

  /** Time since the start of this process, and what was skipped. */
  monotonicMs(): number {
    return this.#stoppedAtMs ?? this.#realMs();
  }

  nowMs(): number {
    return ORIGIN_MS + this.monotonicMs();
  }

  /** The first reading of `nowMs` at which a monotonic time has come. */
  momentOf(monotonicMs: number): number {
    return ORIGIN_MS + Math.ceil(monotonicMs);
  }

  stop(reason: unknown): void {
    this.#reasons.add(reason);
    this.#stoppedAtMs ??= this.#realMs();
  }

  /** Goes on from where it stands. */
  run(reason: unknown): void {
    this.#reasons.delete(reason);
    if (this.#stoppedAtMs === undefined || this.#reasons.size > 0) return;
    this.#aheadMs += this.#stoppedAtMs - this.#realMs();
    this.#stoppedAtMs = undefined;
  }

  /** Jumps ahead; what became due has run when this resolves, but not what it has begun. */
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

  /** Cancels what still waits. */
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
