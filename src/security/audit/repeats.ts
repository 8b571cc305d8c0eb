import type { ScheduledCall, Scheduler } from "#base/clock";

/** Kinds of events that are counted at a time. */
const KINDS_MAX = 1_000;

/** Counts equal events, so that the first is told at once and the others together. */
export class Repeats<Event> {
  readonly #scheduler: Scheduler;
  readonly #windowMs: number;
  readonly #tell: (event: Event, count: number) => Promise<void>;
  readonly #counts = new Map<string, { event: Event; count: number }>();
  #timer: ScheduledCall | undefined;

  constructor(
    scheduler: Scheduler,
    {
      windowMs,
      tell,
    }: { readonly windowMs: number; tell(event: Event, count: number): Promise<void> },
  ) {
    this.#scheduler = scheduler;
    this.#windowMs = windowMs;
    this.#tell = tell;
  }

  /** Resolves when the event is told, if it is the first of its kind in a while; else at once. */
  async add(kind: string, event: Event, count = 1): Promise<void> {
    const known = this.#counts.get(kind);
    if (known !== undefined) {
      known.count += count;
      known.event = event;
      return;
    }
    if (this.#counts.size < KINDS_MAX) this.#counts.set(kind, { event, count: 0 });
    this.#timer ??= this.#scheduler.after(this.#windowMs, () => this.flush());
    await this.#tell(event, count);
  }

  /** Tells what was counted so far. */
  flush(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    const counted = [...this.#counts.values()];
    this.#counts.clear();
    for (const { event, count } of counted) if (count > 0) void this.#tell(event, count);
  }
}
