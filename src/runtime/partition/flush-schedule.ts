import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { Summary } from "#base/metric";
import type { FlushGroup, StoreFlusher } from "#runtime/partition-store/index";

export interface FlushScheduleOptions {
  readonly flusher: StoreFlusher;
  readonly scheduler: Scheduler;
  readonly clock: Clock;
  /** Duration of each write, in seconds. */
  readonly writeDuration: Summary;
  /** Called when the engine fails a write. The process must stop. */
  onFatal(error: Error): void;
}

/**
 * Partitions are split into this many groups, which flush in rotation, so the event loop does not
 * block on the rows of all partitions at once.
 */
const FLUSH_GROUPS = 8;
/**
 * A rotation aims at this many records or rows, within these times. The log keeps the records
 * durable meanwhile. A longer rotation saves the rows of calls that end within it, but V8 copies
 * the objects of all unwritten rows in each collection.
 */
const ROTATION = { records: 800, rows: 1_600, msMin: 80, msMax: 480 };
/** Number of unwritten records that triggers an immediate flush of all partitions. */
const FLUSH_RECORDS = 8_000;
/**
 * With this many unwritten records, applying waits for the engine. This bounds memory use and
 * replay after a crash.
 */
const BACKLOG_RECORDS_MAX = 20_000;
/**
 * Byte equivalents of `FLUSH_RECORDS` and `BACKLOG_RECORDS_MAX`. Large values are written early,
 * so that they become garbage before V8 moves them to its old generation.
 */
const FLUSH_BYTES = 4 * 1024 * 1024;
const BACKLOG_BYTES_MAX = 64 * 1024 * 1024;
/**
 * Applying a batch of records up to this size does not wait at `BACKLOG_BYTES_MAX`, so that large
 * batches do not delay small ones.
 */
const SMALL_BYTES_MAX = 64 * 1024;

/**
 * Decides when a node flushes its partition stores to the engine. It flushes soon and in few large
 * batches, and makes replicas wait when too much is unwritten.
 */
export class FlushSchedule {
  readonly #options: FlushScheduleOptions;
  #unwritten = 0;
  /** Bytes of unwritten records, by flush group. */
  readonly #unwrittenBytes = new Array<number>(FLUSH_GROUPS).fill(0);
  #group = 0;
  #rotationMs = ROTATION.msMax;
  /** The records that were applied, and the rows that were written, in the current rotation. */
  #rotation = { records: 0, rows: 0 };
  #timer: ScheduledCall | undefined;
  #running: Promise<void> | undefined;
  #next: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: FlushScheduleOptions) {
    this.#options = options;
  }

  /**
   * Counts applied records. Returns a promise if the caller must wait for the engine.
   *
   * @param bytes size of the records in the log
   */
  noteApplied(partitionId: number, count: number, bytes: number): void | Promise<void> {
    if (this.#isClosed) return;
    this.#unwritten += count;
    this.#rotation.records += count;
    const group = partitionId % FLUSH_GROUPS;
    this.#unwrittenBytes[group] = (this.#unwrittenBytes[group] as number) + bytes;
    const totalBytes = this.#totalBytes();
    if (this.#unwritten >= FLUSH_RECORDS || totalBytes >= FLUSH_BYTES) {
      const flushed = this.flush();
      const isLarge = bytes > SMALL_BYTES_MAX && totalBytes >= BACKLOG_BYTES_MAX;
      return isLarge || this.#unwritten >= BACKLOG_RECORDS_MAX ? flushed : undefined;
    }
    this.#timer ??= this.#startTimer();
  }

  /** Writes everything that was applied before the call; never rejects. */
  flush(): Promise<void> {
    if (this.#running === undefined) {
      this.#running = this.#flushOnce();
      return this.#running;
    }
    // The running flush may have missed the latest changes, so all callers share the next one.
    this.#next ??= this.#running.then(() => {
      this.#next = undefined;
      return this.flush();
    });
    return this.#next;
  }

  /**
   * Flushes and stops. Records applied later are replayed from the log at the next start. If the
   * disk is full, nothing is flushed and all unwritten records are replayed.
   */
  async close(): Promise<void> {
    this.#timer?.cancel();
    if (this.#options.flusher.isBlocked) {
      this.#isClosed = true;
      return;
    }
    await this.flush();
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.flush();
  }

  #totalBytes(): number {
    let total = 0;
    for (const bytes of this.#unwrittenBytes) total += bytes;
    return total;
  }

  #startTimer(): ScheduledCall {
    return this.#options.scheduler.after(Math.round(this.#rotationMs / FLUSH_GROUPS), () => {
      this.#timer = undefined;
      // While a write is running, the next group keeps its turn.
      this.#running ??= this.#flushNextGroup();
      if (this.#unwritten > 0 && !this.#isClosed) this.#timer = this.#startTimer();
    });
  }

  #flushNextGroup(): Promise<void> {
    this.#group = (this.#group + 1) % FLUSH_GROUPS;
    if (this.#group === 0) this.#adaptRotation();
    return this.#flushOnce({ index: this.#group, count: FLUSH_GROUPS });
  }

  #adaptRotation(): void {
    const { records, rows } = this.#rotation;
    const fittingMs = this.#rotationMs / Math.max(records / ROTATION.records, rows / ROTATION.rows);
    this.#rotationMs = Math.min(Math.max(fittingMs, ROTATION.msMin), ROTATION.msMax);
    this.#rotation = { records: 0, rows: 0 };
  }

  async #flushOnce(group?: FlushGroup): Promise<void> {
    const { clock, flusher, onFatal, writeDuration } = this.#options;
    try {
      const before = this.#unwritten;
      const bytes = this.#unwrittenBytes.slice();
      const startMs = clock.monotonicMs();
      const rows = await flusher.flush(group);
      this.#rotation.rows += rows;
      if (before > 0) writeDuration.observe((clock.monotonicMs() - startMs) / 1_000);
      this.#unwritten = flusher.unwrittenRecords;
      for (const [index, written] of bytes.entries()) {
        if (group !== undefined && group.index !== index) continue;
        this.#unwrittenBytes[index] = (this.#unwrittenBytes[index] ?? 0) - written;
      }
    } catch (error) {
      if (!this.#isClosed) onFatal(error instanceof Error ? error : new Error(String(error)));
    } finally {
      this.#running = undefined;
    }
  }
}
