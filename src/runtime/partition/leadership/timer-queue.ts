import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import { Heap } from "#base/heap";
import type { Summary } from "#base/metric";
import type { Timer } from "#core/state-machine/index";
import { compareTimers, timerName } from "#runtime/partition-store/index";

/** Reads, in order, the stored timers that follow `after`. Flushes unwritten rows first. */
export type ReadTimerPage = (after: Timer | undefined, limit: number) => Promise<readonly Timer[]>;

export interface TimerQueueOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly pages: ReadTimerPage;
  /** Filters a page to the timers that may fire. If undefined, all may fire. */
  readonly select?: ((page: readonly Timer[]) => Promise<readonly Timer[]>) | undefined;
  /** Proposes due timers. Returns false if they should be retried shortly. */
  fire(timers: readonly Timer[]): boolean;
  onError(error: unknown): void;
  /** Records how late timers fire, in seconds. */
  readonly fireDelay: Summary;
}

/** Number of timers loaded into memory. Later timers stay in the store until these have fired. */
const WINDOW = 4_096;
/** Most timers that one log record fires. */
const FIRE_MAX = 256;
const RETRY_DELAY_MS = 20;
/** Longest delay of a system timer. For later due times, the timer is re-armed. */
const DELAY_MAX_MS = 60_000;

class TimerHeap extends Heap<Timer> {
  protected override isBefore(left: Timer, right: Timer): boolean {
    return left.timeMs < right.timeMs;
  }
}

/**
 * Fires a partition's timers when they are due. A window of the earliest timers is in memory, and
 * the rest stay in the store. A single system timer waits for the first due time.
 */
export class TimerQueue {
  readonly #options: TimerQueueOptions;
  readonly #heap = new TimerHeap();
  /**
   * The last timer that is loaded into memory; later timers are only in the store. Undefined before
   * the first load, and ignored if `#isComplete`.
   */
  #horizon: Timer | undefined;
  /** True if the window holds all timers of the partition. */
  #isComplete = false;
  /** Timers that were set while a page is being read, and that the page may lack. */
  #arrivals: Timer[] | undefined;
  #armed: ScheduledCall | undefined;
  #armedForMs = Number.POSITIVE_INFINITY;
  #isClosed = false;

  constructor(options: TimerQueueOptions) {
    this.#options = options;
  }

  /** Loads the first page. */
  start(): void {
    this.#loadPage();
  }

  close(): void {
    this.#isClosed = true;
    this.#armed?.cancel();
  }

  /** Number of timers in memory. */
  get loadedCount(): number {
    return this.#heap.size;
  }

  /** Due time of the next timer. */
  get nextMs(): number | undefined {
    return this.#heap.first?.timeMs;
  }

  /** Adds a timer that was just stored. */
  set(timer: Timer): void {
    if (this.#arrivals !== undefined) {
      this.#arrivals.push(timer);
      return;
    }
    if (!this.#isInWindow(timer)) return;
    this.#heap.add(timer);
    if (this.#heap.size > 2 * WINDOW) this.#shrink();
    this.#arm();
  }

  #loadPage(): void {
    if (this.#arrivals !== undefined || this.#isClosed) return;
    this.#arrivals = [];
    const { pages, select, onError } = this.#options;
    pages(this.#horizon, WINDOW)
      .then(async (page) => this.#takePage(page, select ? await select(page) : page))
      .catch(onError);
  }

  #takePage(page: readonly Timer[], selected: readonly Timer[]): void {
    if (this.#isClosed) return;
    const arrivals = this.#arrivals ?? [];
    this.#arrivals = undefined;
    this.#isComplete = page.length < WINDOW;
    this.#horizon = page.at(-1) ?? this.#horizon;
    const seen = new Set<string>();
    for (const timer of selected) {
      seen.add(timerName(timer));
      this.#heap.add(timer);
    }
    for (const timer of arrivals) {
      if (this.#isInWindow(timer) && !seen.has(timerName(timer))) this.#heap.add(timer);
    }
    if (this.#heap.size > 2 * WINDOW) this.#shrink();
    this.#arm();
  }

  #isInWindow(timer: Timer): boolean {
    if (this.#isComplete) return true;
    return this.#horizon !== undefined && compareTimers(timer, this.#horizon) <= 0;
  }

  #arm(): void {
    if (this.#isClosed) return;
    const first = this.#heap.first;
    if (first === undefined) {
      if (!this.#isComplete) this.#loadPage();
      return;
    }
    if (first.timeMs >= this.#armedForMs) return;
    this.#armed?.cancel();
    this.#armedForMs = first.timeMs;
    const delayMs = Math.max(0, first.timeMs - this.#options.clock.nowMs());
    this.#armed = this.#options.scheduler.after(Math.min(delayMs, DELAY_MAX_MS), () => {
      this.#armedForMs = Number.POSITIVE_INFINITY;
      this.#fireDue();
    });
  }

  #fireDue(): void {
    if (this.#isClosed) return;
    const nowMs = this.#options.clock.nowMs();
    const due: Timer[] = [];
    for (;;) {
      const first = this.#heap.first;
      if (first === undefined || first.timeMs > nowMs || due.length === FIRE_MAX) break;
      due.push(first);
      this.#heap.removeAt(0);
    }
    if (due.length > 0 && !this.#options.fire(due)) {
      for (const timer of due) this.#heap.add(timer);
      this.#armedForMs = 0;
      this.#armed = this.#options.scheduler.after(RETRY_DELAY_MS, () => {
        this.#armedForMs = Number.POSITIVE_INFINITY;
        this.#fireDue();
      });
      return;
    }
    for (const timer of due) this.#options.fireDelay.observe((nowMs - timer.timeMs) / 1_000);
    this.#arm();
  }

  /**
   * Keeps only the earliest `WINDOW` timers in memory. The rest are read from the store again once
   * those have fired.
   */
  #shrink(): void {
    const earliest = this.#heap.items.toSorted(compareTimers).slice(0, WINDOW);
    this.#heap.clear();
    for (const timer of earliest) this.#heap.add(timer);
    this.#horizon = earliest.at(-1);
    this.#isComplete = false;
  }
}
