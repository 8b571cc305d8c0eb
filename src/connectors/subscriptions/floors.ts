import type { Clock } from "#base/clock";
import type { Place } from "./source.ts";

/** A floor costs a record in every partition, so a stream that hardly moves gets few. */
const BUSY = { records: 1_000, everyMs: 30_000 };
const QUIET_EVERY_MS = 300_000;

export interface FloorsOptions {
  readonly clock: Clock;
  /** Aborted when the subscription stops here. */
  readonly signal: AbortSignal;
  setFloor(stream: string, place: Place): Promise<void>;
}

/**
 * Tells the partitions now and then how far each stream is read. Without it, a partition that gets
 * no record of a stream could not say where the next reader has to go on.
 */
export class Floors {
  readonly #options: FloorsOptions;
  /** By stream: what all partitions have, and since when. */
  readonly #told = new Map<string, Place & { readonly atMs: number }>();
  /** By stream: what waits for its turn, or is under way. */
  readonly #due = new Map<string, Place>();

  constructor(options: FloorsOptions) {
    this.#options = options;
  }

  /** See `Intake`. */
  reached(stream: string, place: Place): void {
    if (this.#due.has(stream) || !this.#isDue(stream, place)) return;
    this.#due.set(stream, place);
    if (this.#due.size === 1) void this.#tellAll();
  }

  /** See `Intake`. */
  async leave(stream: string, place: Place): Promise<void> {
    const told = this.#told.get(stream);
    if (told?.offset === place.offset && told.landmark === place.landmark) return;
    await this.#tell(stream, place);
  }

  #isDue(stream: string, { offset, landmark }: Place): boolean {
    const told = this.#told.get(stream);
    if (told === undefined || (told.landmark === undefined && landmark !== undefined)) return true;
    const moved = offset - told.offset;
    const everyMs = moved >= BUSY.records ? BUSY.everyMs : QUIET_EVERY_MS;
    return moved > 0 && this.#options.clock.monotonicMs() - told.atMs >= everyMs;
  }

  /** One stream after the other, also those that become due meanwhile. */
  async #tellAll(): Promise<void> {
    for (const [stream, place] of this.#due) {
      if (this.#options.signal.aborted) return;
      await this.#tell(stream, place);
      this.#due.delete(stream);
    }
  }

  async #tell(stream: string, place: Place): Promise<void> {
    const { clock, setFloor } = this.#options;
    try {
      await setFloor(stream, place);
      this.#told.set(stream, { ...place, atMs: clock.monotonicMs() });
    } catch {
      // The next report of the source tries again; its records report what is wrong.
    }
  }
}
