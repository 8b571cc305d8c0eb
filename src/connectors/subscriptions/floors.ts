import type { Clock } from "#base/clock";
import type { Place } from "./source.ts";

/**
 * Each low watermark adds a log record to every partition, so a stream that hardly advances reports
 * it less often.
 */
const BUSY = { records: 1_000, everyMs: 30_000 };
const QUIET_EVERY_MS = 300_000;

export interface FloorsOptions {
  readonly clock: Clock;
  /** Aborts when the subscription stops on this node. */
  readonly signal: AbortSignal;
  setFloor(stream: string, place: Place): Promise<void>;
}

/**
 * Periodically reports each stream's low watermark to all partitions: the offset before which all
 * records are durable. Without it, a partition that receives no record of a stream could not tell
 * the next reader where to continue.
 */
export class Floors {
  readonly #options: FloorsOptions;
  /** By stream: the last position that all partitions have received, and when. */
  readonly #told = new Map<string, Place & { readonly atMs: number }>();
  /** By stream: the position that is queued or being sent. */
  readonly #due = new Map<string, Place>();

  constructor(options: FloorsOptions) {
    this.#options = options;
  }

  /** Implements `Intake.reached`. */
  reached(stream: string, place: Place): void {
    if (this.#due.has(stream) || !this.#isDue(stream, place)) return;
    this.#due.set(stream, place);
    if (this.#due.size === 1) void this.#tellAll();
  }

  /** Implements `Intake.leave`. */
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

  /** Reports the due streams one at a time, including those that become due in the meantime. */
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
      // The source's next report retries this. Deliveries of its records report the problem.
    }
  }
}
