import type { ScheduledCall, Scheduler } from "#base/clock";

/** The most kinds of events that are counted at the same time. */
const KINDS_MAX = 1_000;

/**
 * Coalesces identical events. The first event of a kind is reported immediately, and its repeats
 * are reported with a count at the end of the window.
 */
export class RepeatCoalescer<Event> {
  readonly #scheduler: Scheduler;
  readonly #windowMs: number;
  readonly #report: (event: Event, count: number) => Promise<void>;
  readonly #counts = new Map<string, { event: Event; count: number }>();
  #timer: ScheduledCall | undefined;

  constructor(
    scheduler: Scheduler,
    {
      windowMs,
      report,
    }: { readonly windowMs: number; report(event: Event, count: number): Promise<void> },
  ) {
    this.#scheduler = scheduler;
    this.#windowMs = windowMs;
    this.#report = report;
  }

  /**
   * Adds an event. For the first of its kind in the window, resolves when it has been reported. For
   * a repeat, resolves immediately.
   */
  async add(kind: string, event: Event, count = 1): Promise<void> {
    const known = this.#counts.get(kind);
    if (known !== undefined) {
      known.count += count;
      known.event = event;
      return;
    }
    if (this.#counts.size < KINDS_MAX) this.#counts.set(kind, { event, count: 0 });
    this.#timer ??= this.#scheduler.after(this.#windowMs, () => this.flush());
    await this.#report(event, count);
  }

  /** Reports the repeats that were counted so far. */
  flush(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    const counted = [...this.#counts.values()];
    this.#counts.clear();
    for (const { event, count } of counted) if (count > 0) void this.#report(event, count);
  }
}
