import type { Clock } from "#base/clock";
import type { SourceStreamPosition } from "./source.ts";

/**
 * A stream counts as busy once it has advanced by `records` records, and then reports its low
 * watermark every `everyMs`. Others report less often, since each report adds a log record to every
 * partition.
 */
const BUSY = { records: 1_000, everyMs: 30_000 };
const QUIET_EVERY_MS = 300_000;

export interface LowWatermarkReporterOptions {
  readonly clock: Clock;
  /** Aborts when the subscription stops on this node. */
  readonly signal: AbortSignal;
  setLowWatermark(stream: string, position: SourceStreamPosition): Promise<void>;
}

/**
 * Periodically reports each stream's low watermark to all partitions: the offset before which all
 * records are durable. Without it, a partition that receives no record of a stream could not tell
 * the next reader where to continue.
 */
export class LowWatermarkReporter {
  readonly #options: LowWatermarkReporterOptions;
  /** By stream: the last position that all partitions have received, and when. */
  readonly #reported = new Map<string, SourceStreamPosition & { readonly atMs: number }>();
  /** By stream: the position that is queued or being sent. */
  readonly #due = new Map<string, SourceStreamPosition>();

  constructor(options: LowWatermarkReporterOptions) {
    this.#options = options;
  }

  /**
   * Notes that all records of a stream before a position are durable, and reports that if a report
   * is due.
   */
  reached(stream: string, position: SourceStreamPosition): void {
    if (this.#due.has(stream) || !this.#isDue(stream, position)) return;
    this.#due.set(stream, position);
    if (this.#due.size === 1) void this.#reportAll();
  }

  /** Reports a stream's final position immediately, unless the partitions already have it. */
  async leave(stream: string, position: SourceStreamPosition): Promise<void> {
    const reported = this.#reported.get(stream);
    if (reported?.offset === position.offset && reported.fingerprint === position.fingerprint)
      return;
    await this.#report(stream, position);
  }

  #isDue(stream: string, { offset, fingerprint }: SourceStreamPosition): boolean {
    const reported = this.#reported.get(stream);
    if (reported === undefined || (reported.fingerprint === undefined && fingerprint !== undefined))
      return true;
    const moved = offset - reported.offset;
    const everyMs = moved >= BUSY.records ? BUSY.everyMs : QUIET_EVERY_MS;
    return moved > 0 && this.#options.clock.monotonicMs() - reported.atMs >= everyMs;
  }

  /** Reports the due streams one at a time, including those that become due in the meantime. */
  async #reportAll(): Promise<void> {
    for (const [stream, position] of this.#due) {
      if (this.#options.signal.aborted) return;
      await this.#report(stream, position);
      this.#due.delete(stream);
    }
  }

  async #report(stream: string, position: SourceStreamPosition): Promise<void> {
    const { clock, setLowWatermark } = this.#options;
    try {
      await setLowWatermark(stream, position);
      this.#reported.set(stream, { ...position, atMs: clock.monotonicMs() });
    } catch {
      // Ignore the failure. The watermark is sent again when the source next reports progress, and
      // a lasting problem shows up in the delivery of records.
    }
  }
}
