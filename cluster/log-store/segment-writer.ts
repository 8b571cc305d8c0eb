import { assert, assertPresent } from "#base/assert";
import type { ScheduledCall, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { DiskCallback, LogDisk, LogFile } from "./log-disk.ts";
import {
  encodeSegmentHeader,
  SEGMENT_FORMAT_VERSION,
  SEGMENT_HEADER_BYTES,
} from "./record-format.ts";
import type { RecoveredSegment } from "./recovery.ts";
import {
  PREALLOCATING_SEGMENT_NAME,
  SPARE_SEGMENT_NAME,
  segmentName,
  TEMPORARY_SEGMENT_NAME,
} from "./segment-name.ts";

export interface SegmentWriterOptions {
  readonly disk: LogDisk;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  readonly salt: number;
  readonly segmentBytes: number;
  /** Called when writing starts to wait for disk space, and when it resumes. */
  onDiskFull(isFull: boolean): void;
  /** Called once, on a failure after which the contents of the disk are unknown. */
  onFailure(error: Error): void;
}

interface SealedBatch {
  readonly parts: readonly Uint8Array[];
  /** The total size of `parts` in bytes. */
  readonly bytes: number;
}

/** Called when a batch is durable, with its location. */
export type BatchDurableCallback = (segment: number, offset: number) => void;

/**
 * Bytes of zeros that follow the first batch of a segment which is created on demand, because no
 * preallocated file is used.
 */
const FRESH_SPACE_BYTES = 1024 * 1024;
/**
 * Each segment is this many times larger than the previous one, up to the full size, so that a new
 * node uses little disk space.
 */
const GROWTH = 2;
/**
 * A batch larger than this gets a separate segment, which leaves the preallocated segment for later
 * batches.
 */
const SPARE_BATCH_BYTES_MAX = 4 * 1024 * 1024;
/**
 * A compaction frees several segments together. This many wait for this long to become the spare,
 * since a busy log would otherwise write as many zeros as records.
 */
const RECYCLING = { segmentsMax: 4, waitMs: 30_000 };
const RETRY_MS = 1000;
const REMOVAL_RETRY_MS = 10_000;
const NO_SPACE_CODES: ReadonlySet<string | undefined> = new Set(["ENOSPC", "EDQUOT", "EROFS"]);

/**
 * Appends batches to the current segment, one at a time, and keeps a zero-filled spare segment
 * ready. If no spare is ready, it creates a short segment instead, so no batch waits for
 * preallocation.
 *
 * If the disk is full, it waits and retries. Any other failure is fatal, since the disk's contents
 * are unknown after a failed sync.
 */
export class SegmentWriter {
  readonly #options: SegmentWriterOptions;
  #segments: RecoveredSegment[];
  #file: LogFile | undefined;
  #position = 0;
  #currentBytes = 0;
  #hasSpare: boolean;
  #isPreparing = false;
  /** Segments that are no longer needed and wait to be removed from disk. */
  readonly #removals: RecoveredSegment[] = [];
  #isRemoving = false;
  /** True while the log fills its segments fast enough to reuse those in `#removals`. */
  #isRecycling = false;
  #recyclingTimer: ScheduledCall | undefined;
  #isWriting = false;
  #isFull = false;
  #isClosed = false;
  /** Number of disk operations in progress. */
  #runningCount = 0;
  #onIdle: (() => void) | undefined;

  constructor(options: SegmentWriterOptions, segments: readonly RecoveredSegment[]) {
    this.#options = options;
    this.#segments = [...segments];
    assert(options.segmentBytes > SEGMENT_HEADER_BYTES, "a segment holds more than its header");
    this.#hasSpare = discardPartialFiles(options.disk);
    const last = segments.at(-1);
    if (last === undefined) return;
    this.#file = options.disk.open(segmentName(last.sequence));
    this.#position = last.end;
    // Never append to a segment of an older format: an older build would see its header, and assume
    // that it can read all of the segment's records.
    this.#currentBytes = last.formatVersion === SEGMENT_FORMAT_VERSION ? last.bytes : last.end;
  }

  /** Sequence number of the segment that is written to; zero before the first batch. */
  get currentSegment(): number {
    return this.#segments.at(-1)?.sequence ?? 0;
  }

  /** Number of segments that hold records. */
  get segmentCount(): number {
    return this.#segments.length;
  }

  get oldestSegment(): number {
    return this.#segments[0]?.sequence ?? 0;
  }

  /** Returns the total size of the segments from `sequence` on, excluding the current segment. */
  bytesSince(sequence: number): number {
    let bytes = 0;
    for (const segment of this.#segments) {
      if (segment.sequence >= sequence && segment.sequence < this.currentSegment) {
        bytes += segment.bytes;
      }
    }
    return bytes;
  }

  /** True when a batch of this size becomes the first one of a segment. */
  isFirstOfSegment(bytes: number): boolean {
    return !this.#hasSpaceFor(bytes) || this.#position === SEGMENT_HEADER_BYTES;
  }

  /** Rewrites the last batch that recovery found, to ensure that it is durable. */
  rewrite(offset: number, callback: () => void): void {
    const file = assertPresent(this.#file, "a recovered log has a current segment");
    const isFirst = offset <= SEGMENT_HEADER_BYTES;
    const start = isFirst ? 0 : offset;
    const bytes = file.read(start, this.#position - start);
    this.#persist((done) => file.write([bytes], start, done), callback);
  }

  /** Writes one sealed batch; its parts must stay as they are until the callback. */
  write(parts: readonly Uint8Array[], callback: BatchDurableCallback): void {
    let bytes = 0;
    for (const part of parts) bytes += part.length;
    if (!this.#hasSpaceFor(bytes)) {
      this.#writeToNext({ parts, bytes }, callback);
      return;
    }
    const file = assertPresent(this.#file, "a segment with room is open");
    const offset = this.#position;
    this.#isWriting = true;
    this.#persist(
      (done) => this.#withSpace(done, () => file.write(parts, offset, done)),
      () => {
        this.#position = offset + bytes;
        this.#finishWrite();
        callback(this.currentSegment, offset);
      },
    );
  }

  read(segment: number, offset: number, length: number): Uint8Array {
    if (segment === this.currentSegment && this.#file !== undefined) {
      return this.#file.read(offset, length);
    }
    const file = this.#options.disk.open(segmentName(segment));
    try {
      return file.read(offset, length);
    } finally {
      file.close();
    }
  }

  /**
   * Removes the segments below `sequence`, oldest first. If there is no spare, a full-size segment
   * is recycled as the spare.
   *
   * They are removed one at a time, so that a crash never leaves a gap.
   */
  removeBelow(sequence: number): void {
    while (this.#segments.length > 1 && this.oldestSegment < sequence) {
      this.#removals.push(this.#segments.shift() as RecoveredSegment);
    }
    this.#removeNext();
  }

  /**
   * Closes the writer; call it after the last write. It cancels a preallocation, and waits for the
   * disk operations in progress.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#recyclingTimer?.cancel();
    this.#file?.close();
    this.#file = undefined;
    if (this.#runningCount === 0) return;
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve;
    });
  }

  #hasSpaceFor(bytes: number): boolean {
    return this.#file !== undefined && this.#position + bytes <= this.#currentBytes;
  }

  #writeToNext(batch: SealedBatch, callback: BatchDurableCallback): void {
    const sequence = this.currentSegment + 1;
    const finish = (file: LogFile, size: number): void => {
      const end = SEGMENT_HEADER_BYTES + batch.bytes;
      this.#startSegment(
        { sequence, bytes: size, end, formatVersion: SEGMENT_FORMAT_VERSION },
        file,
      );
      this.#finishWrite();
      callback(sequence, SEGMENT_HEADER_BYTES);
    };
    this.#isWriting = true;
    if (this.#hasSpare && batch.bytes <= SPARE_BATCH_BYTES_MAX) {
      this.#writeToSpare(sequence, batch, finish);
    } else this.#writeToFresh(sequence, batch, finish);
  }

  #writeToSpare(
    sequence: number,
    { parts, bytes }: SealedBatch,
    finish: (file: LogFile, size: number) => void,
  ): void {
    const { disk } = this.#options;
    const name = segmentName(sequence);
    this.#persist(
      (done) => disk.rename(SPARE_SEGMENT_NAME, name, done),
      () => {
        this.#hasSpare = false;
        const file = disk.open(name);
        const size = disk.list().find((info) => info.name === name)?.bytes ?? 0;
        const first = [this.#headerOf(sequence), ...parts];
        this.#persist(
          (done) => file.write(first, 0, done),
          () => finish(file, Math.max(size, SEGMENT_HEADER_BYTES + bytes)),
        );
      },
    );
  }

  /** Writes a batch to a new file, which gets its segment name only once all of it is durable. */
  #writeToFresh(
    sequence: number,
    { parts, bytes }: SealedBatch,
    finish: (file: LogFile, size: number) => void,
  ): void {
    const { disk, segmentBytes } = this.#options;
    const file = disk.open(TEMPORARY_SEGMENT_NAME);
    const space = new Uint8Array(Math.min(FRESH_SPACE_BYTES, segmentBytes));
    const all = [this.#headerOf(sequence), ...parts, space];
    this.#persist(
      (done) => this.#withSpace(done, () => file.write(all, 0, done)),
      () =>
        this.#persist(
          (done) => disk.rename(TEMPORARY_SEGMENT_NAME, segmentName(sequence), done),
          () => finish(file, SEGMENT_HEADER_BYTES + bytes + space.length),
        ),
    );
  }

  #headerOf(sequence: number): Uint8Array {
    const { salt } = this.#options;
    return encodeSegmentHeader({ sequence, salt, previousEnd: this.#position });
  }

  #startSegment(segment: RecoveredSegment, file: LogFile): void {
    this.#file?.close();
    this.#file = file;
    this.#segments.push(segment);
    this.#position = segment.end;
    this.#currentBytes = segment.bytes;
    this.#setRecycling(true);
  }

  #setRecycling(isRecycling: boolean): void {
    this.#isRecycling = isRecycling;
    this.#recyclingTimer?.cancel();
    this.#recyclingTimer = undefined;
    this.#removeNext();
  }

  #finishWrite(): void {
    this.#isWriting = false;
    this.#setFull(false);
    this.#prepareSpare();
  }

  #prepareSpare(): void {
    if (this.#hasSpare || this.#isPreparing || this.#isClosed) return;
    const { disk, segmentBytes } = this.#options;
    const isSmall = this.#currentBytes < segmentBytes;
    if (isSmall && this.#position < this.#currentBytes / 2) return;
    const largest = Math.max(...this.#segments.map((segment) => segment.bytes));
    const bytes = Math.min(largest * GROWTH, segmentBytes);
    this.#isPreparing = true;
    const request = { name: PREALLOCATING_SEGMENT_NAME, bytes, isCancelled: () => this.#isClosed };
    this.#persist(
      (done) => disk.preallocate(request, done),
      () => {
        this.#persist(
          (done) => disk.rename(PREALLOCATING_SEGMENT_NAME, SPARE_SEGMENT_NAME, done),
          () => {
            this.#isPreparing = false;
            this.#hasSpare = true;
          },
        );
      },
    );
  }

  #removeNext(): void {
    if (this.#isRemoving || this.#isClosed) return;
    const [segment] = this.#removals;
    if (segment === undefined) return;
    if (this.#waitsForReuse(segment)) {
      const { scheduler } = this.#options;
      this.#recyclingTimer ??= scheduler.after(RECYCLING.waitMs, () => this.#setRecycling(false));
      return;
    }
    this.#removals.shift();
    this.#isRemoving = true;
    this.#removeSegment(segment, () => {
      this.#isRemoving = false;
      this.#removeNext();
    });
  }

  #waitsForReuse({ bytes }: RecoveredSegment): boolean {
    const { disk, segmentBytes } = this.#options;
    if (!this.#isRecycling || !(this.#hasSpare || this.#isPreparing)) return false;
    const hasSpace = (disk.spareBytes ?? 0) > RECYCLING.segmentsMax * segmentBytes;
    return hasSpace && bytes === segmentBytes && this.#removals.length <= RECYCLING.segmentsMax;
  }

  #removeSegment(segment: RecoveredSegment, callback: () => void): void {
    const { disk, segmentBytes } = this.#options;
    const name = segmentName(segment.sequence);
    const isReusable = segment.bytes === segmentBytes && !this.#hasSpare && !this.#isPreparing;
    if (!isReusable) {
      this.#runningCount++;
      disk.remove(name, (error) => {
        this.#runningCount--;
        if (this.#isClosed && this.#runningCount === 0) this.#onIdle?.();
        if (!error || error.code === "ENOENT") return callback();
        this.#options.logger.warn("Could not remove a log segment; retrying", { name, error });
        // Remove no later segment until this removal succeeds, since a gap between segments would
        // look like a damaged log.
        this.#options.scheduler.after(REMOVAL_RETRY_MS, () => {
          if (!this.#isClosed) this.#removeSegment(segment, callback);
        });
      });
      return;
    }
    this.#isPreparing = true;
    this.#persist(
      (done) => disk.rename(name, SPARE_SEGMENT_NAME, done),
      () => {
        this.#isPreparing = false;
        this.#hasSpare = true;
        callback();
      },
    );
  }

  /**
   * Runs `write` only if enough disk space remains for the other users of the disk, such as the
   * store. A write to a preallocated segment would succeed even on a full disk.
   */
  #withSpace(done: DiskCallback, write: () => void): void {
    const { disk } = this.#options;
    if (disk.checkSpace === undefined) {
      write();
      return;
    }
    disk.checkSpace((error) => {
      if (error) done(error);
      else write();
    });
  }

  /** Runs a disk operation, and retries it while the disk is full. Any other error is fatal. */
  #persist(
    operation: (done: (error?: NodeJS.ErrnoException | null) => void) => void,
    callback: () => void,
  ): void {
    this.#runningCount++;
    operation((error) => {
      this.#runningCount--;
      if (this.#isClosed) {
        if (this.#runningCount === 0) this.#onIdle?.();
        return;
      }
      if (!error) return callback();
      if (!NO_SPACE_CODES.has(error.code)) return this.#options.onFailure(error);
      this.#setRecycling(false);
      if (this.#isWriting) this.#setFull(true);
      this.#options.scheduler.after(RETRY_MS, () => {
        if (!this.#isClosed) this.#persist(operation, callback);
      });
    });
  }

  #setFull(isFull: boolean): void {
    if (this.#isFull === isFull) return;
    this.#isFull = isFull;
    const { logger } = this.#options;
    if (isFull) logger.error("The log disk is full: writes are refused until space is freed");
    else logger.info("The log disk has free space again");
    this.#options.onDiskFull(isFull);
  }
}

/** Removes files that a crash left incomplete. Returns whether a usable spare exists. */
function discardPartialFiles(disk: LogDisk): boolean {
  let hasSpare = false;
  for (const { name } of disk.list()) {
    if (name === SPARE_SEGMENT_NAME) hasSpare = true;
    else if ([PREALLOCATING_SEGMENT_NAME, TEMPORARY_SEGMENT_NAME].includes(name))
      disk.removeNow(name);
  }
  return hasSpare;
}
