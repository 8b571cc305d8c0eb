import type { Clock } from "#base/clock";

/** A floor costs a record in every partition, so a stream that hardly moves gets few. */
const BUSY = { records: 1_000, everyMs: 30_000 };
const QUIET_EVERY_MS = 300_000;

export interface FloorsOptions {
  readonly clock: Clock;
  /** Aborted when the subscription stops here. */
  readonly signal: AbortSignal;
  setFloor(stream: string, offset: number): Promise<void>;
}

/**
 * Tells the partitions now and then how far each stream is read. Without it, a partition that gets
 * no record of a stream could not say where a restored cluster has to read on.
 */
export class Floors {
  readonly #options: FloorsOptions;
  /** By stream: what all partitions have, and since when. */
  readonly #told = new Map<string, { readonly offset: number; readonly atMs: number }>();
  /** By stream: what waits for its turn, or is under way. */
  readonly #due = new Map<string, number>();

  constructor(options: FloorsOptions) {
    this.#options = options;
  }

  /** See `Intake`. */
  reached(stream: string, offset: number): void {
    if (this.#due.has(stream) || !this.#isDue(stream, offset)) return;
    this.#due.set(stream, offset);
    if (this.#due.size === 1) void this.#tellAll();
  }

  #isDue(stream: string, offset: number): boolean {
    const told = this.#told.get(stream);
    if (told === undefined) return true;
    const moved = offset - told.offset;
    const everyMs = moved >= BUSY.records ? BUSY.everyMs : QUIET_EVERY_MS;
    return moved > 0 && this.#options.clock.monotonicMs() - told.atMs >= everyMs;
  }

  /** One stream after the other, also those that become due meanwhile. */
  async #tellAll(): Promise<void> {
    const { clock, signal, setFloor } = this.#options;
    for (const [stream, offset] of this.#due) {
      if (signal.aborted) return;
      try {
        await setFloor(stream, offset);
        this.#told.set(stream, { offset, atMs: clock.monotonicMs() });
      } catch {
        // The next report of the source tries again; its records report what is wrong.
      }
      this.#due.delete(stream);
    }
  }
}
