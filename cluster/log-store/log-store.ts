import { assert, assertPresent } from "#base/assert";
import type { Clock, Scheduler } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { ConfState, Entry, HardState } from "#raft";
import { type DecodedLogRecord, readEntries } from "./batch-reader.ts";
import { GroupLog } from "./group-log.ts";
import { LogBatch, type LogPosition, type StoredReplica } from "./log-batch.ts";
import { createLogDisk, type LogDisk } from "./log-disk.ts";
import { batchChecksumSeed } from "./record-format.ts";
import type { RecordLocation } from "./record-index.ts";
import { type RecoveredLog, type RecoveredRecordSource, recoverLog } from "./recovery.ts";
import { segmentName } from "./segment-name.ts";
import { SegmentWriter } from "./segment-writer.ts";

export interface LogStoreOptions {
  /** The log's directory, created if it is missing. Ignored if `disk` is given. */
  readonly directory: string;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly logger: Logger;
  /** Size of a segment file in bytes; default 64 MiB. A larger batch gets a separate segment. */
  readonly segmentBytes?: number;
  /** Replaces the real disk. */
  readonly disk?: LogDisk;
  /** Called when every batch up to `sequence` is durable. The callback may append immediately. */
  onDurable(sequence: number): void;
  /** Receives the size and duration of each disk write, for metrics. */
  onWritten?(batch: { readonly bytes: number; readonly durationMs: number }): void;
  /** Called when writing starts to wait for disk space, and when it resumes. */
  onDiskFull(isFull: boolean): void;
  /** Called once, when the log cannot continue. The process must then stop. */
  onFatal(error: Error): void;
}

interface PendingCompaction {
  readonly log: GroupLog;
  readonly position: LogPosition;
}

/** A batch of records, with the changes that take effect once it is durable. */
interface StoreBatch {
  readonly records: LogBatch<GroupLog>;
  compactions: PendingCompaction[];
  /**
   * If this batch empties any group's log: the oldest segment with entries of those logs. That
   * segment must be kept until the batch is durable.
   */
  emptiedSegment: number;
}

const SEGMENT_BYTES = 64 * 1024 * 1024;
/**
 * The most bytes of one group's entries that stay in memory once they are durable. Most of them are
 * about to be applied, and reading an evicted entry back blocks the event loop.
 */
const CACHED_BYTES_MAX = 64 * 1024 * 1024;
/**
 * The most full-size segments that one group may keep from being freed. Beyond that, its live
 * entries are copied to the end of the log.
 */
const PINNED_SEGMENTS_MAX = 3;
/**
 * A group's live entries are rewritten to free an old segment only if they total at most this many
 * bytes.
 */
const REWRITE_BYTES_MAX = 4 * 1024 * 1024;
/**
 * Limits the entries that are rewritten to free an old segment, as a fraction of the segment size.
 * The lower of this limit and `REWRITE_BYTES_MAX` applies.
 */
const REWRITE_SEGMENT_SHARE = 1 / 8;
/** A record names only its group, so recovery would give a late one to the next replica. */
const NO_LATE_RECORDS = "a destroyed replica writes no record";

/**
 * The write-ahead log that all Raft groups of a node share: segment files, written one batch at a
 * time.
 *
 * An append encodes its records into the next batch immediately and never waits. Everything that is
 * appended during a write goes into the following write, and `onDurable` reports when it is
 * durable. Every segment starts with a checkpoint of all groups' state, so older segments are
 * needed only for their entries.
 */
export class LogStore {
  readonly #options: LogStoreOptions;
  readonly #disk: LogDisk;
  readonly #segmentBytes: number;
  readonly #logs = new Map<number, GroupLog>();
  readonly #salt: number;
  readonly #writer: SegmentWriter;
  /**
   * For each group, the highest replica id that was destroyed on this node. That replica and older
   * ones never return.
   */
  readonly #destroyed = new Map<number, number>();
  #filling: StoreBatch = newBatch();
  #idle: StoreBatch = newBatch();
  #isWriting = false;
  #writeStartMs = 0;
  #isClosed = false;
  #isFull = false;
  #durableSequence: number;
  #isDirtySegments = false;
  /**
   * Offset of the last batch that recovery found. That batch may not be durable until it is
   * rewritten.
   */
  readonly #uncertainOffset: number;
  #closeWaiter: (() => void) | undefined;

  private constructor(options: LogStoreOptions, disk: LogDisk) {
    this.#options = options;
    this.#disk = disk;
    this.#segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;
    const unnamed: GroupLog[] = [];
    const recovered = recoverLog(
      disk,
      (record, origin) => this.#recover(record, origin, unnamed),
      () => this.#dropLeftovers(unnamed),
    );
    for (const log of this.#logs.values()) assertComplete(log, recovered);
    if (recovered.isCut) options.logger.info("Truncated an incomplete write at the end of the log");
    this.#salt = recovered.salt ?? randomSalt(options.random);
    this.#uncertainOffset = recovered.lastBatchOffset;
    this.#durableSequence = recovered.nextBatchSequence - 1;
    this.#filling.records.reset(this.#salt, recovered.nextBatchSequence);
    this.#writer = new SegmentWriter(
      {
        disk,
        scheduler: options.scheduler,
        logger: options.logger,
        salt: this.#salt,
        segmentBytes: this.#segmentBytes,
        onDiskFull: (isFull) => this.#setFull(isFull),
        onFailure: (error) => this.#fail(error),
      },
      recovered.segments,
    );
  }

  /**
   * Opens the log and recovers it.
   * @throws ClusterError `LOG_CORRUPTED` with segment and offset
   */
  static async open(options: LogStoreOptions): Promise<LogStore> {
    const disk = options.disk ?? createLogDisk(options.directory);
    const store = new LogStore(options, disk);
    if (store.#writer.currentSegment > 0) {
      await new Promise<void>((resolve) => store.#writer.rewrite(store.#uncertainOffset, resolve));
    }
    return store;
  }

  groups(): number[] {
    return [...this.#logs.keys()].sort((left, right) => left - right);
  }

  /** The log of a group, which must exist. */
  group(group: number): GroupLog {
    return assertPresent(this.#logs.get(group), `group ${group} has a log`);
  }

  has(group: number): boolean {
    return this.#logs.has(group);
  }

  get durableSequence(): number {
    return this.#durableSequence;
  }

  get waitingBytes(): number {
    return this.#filling.records.length;
  }

  /** True if appended records wait for the next disk write. */
  get hasWaiting(): boolean {
    return !this.#filling.records.isEmpty;
  }

  /** True while a write is in progress. The next write starts automatically when it completes. */
  get isWriting(): boolean {
    return this.#isWriting;
  }

  /** The age of the write in progress. It is 0 if there is none, or if it waits for space. */
  get writingMs(): number {
    if (!this.#isWriting || this.#isFull) return 0;
    return this.#options.clock.monotonicMs() - this.#writeStartMs;
  }

  get segmentCount(): number {
    return this.#writer.segmentCount;
  }

  /** Returns the highest replica id of a group that was destroyed on this node; 0 for none. */
  destroyedReplica(group: number): number {
    return this.#destroyed.get(group) ?? 0;
  }

  /**
   * Creates the log of a replica. Returns the sequence number of the batch that makes it durable.
   * @param replicaId must exceed the id of every replica of the group that was destroyed here; 0 if
   *   the group has no ids
   */
  createGroup(group: number, confState: ConfState, replicaId = 0): number {
    assert(!this.#logs.has(group), "a node holds one replica of a group");
    const isFresh = !this.#destroyed.has(group) || replicaId > this.destroyedReplica(group);
    assert(isFresh, "a destroyed replica never comes back");
    const log = this.#newLog(group);
    const { records } = this.#filling;
    if (replicaId > 0) this.nameReplica(log, replicaId);
    log.setConfiguration(0, confState);
    records.addConfiguration(group, 0, confState);
    return records.sequence;
  }

  /** Records which replica owns a log. Logs that an earlier version wrote lack this record. */
  nameReplica(log: GroupLog, replicaId: number): void {
    log.replicaId = replicaId;
    this.#filling.records.addReplica(log.group, { replicaId, fate: "present" });
  }

  /**
   * Permanently removes a replica and its log. Returns the sequence number of the batch that makes
   * this durable; until then, a restart finds the replica unchanged.
   */
  destroyReplica(group: number, replicaId: number): number {
    const log = this.#logs.get(group);
    const { records } = this.#filling;
    const isHeld = log !== undefined && log.replicaId <= replicaId;
    if (isHeld) {
      this.#keepUntilDurable(log);
      this.#logs.delete(group);
    }
    this.#destroyed.set(group, Math.max(replicaId, this.destroyedReplica(group)));
    records.addReplica(group, { replicaId, fate: isHeld ? "destroyed" : "gone" });
    return records.sequence;
  }

  /**
   * Atomically appends the entries and hard state that a group's Raft core must persist.
   *
   * A change of only the commit index stays in memory, and is written with the next record.
   * @returns the batch's sequence number, or that of an already durable batch if there was nothing
   *   to write
   */
  append(log: GroupLog, entries: readonly Entry[], hardState: HardState | undefined): number {
    assert(this.#holds(log), NO_LATE_RECORDS);
    const { records } = this.#filling;
    const before = log.hardState;
    if (entries.length > 0) log.append(entries);
    if (hardState !== undefined) log.setHardState(hardState);
    const isVoteChange = before.term !== log.hardState.term || before.vote !== log.hardState.vote;
    if (isVoteChange) records.addHardState(log.group, log.hardState);
    if (entries.length > 0) records.addEntries(log, entries);
    return isVoteChange || entries.length > 0 ? records.sequence : this.#durableSequence;
  }

  saveConfiguration(log: GroupLog, index: number, confState: ConfState): number {
    assert(this.#holds(log), NO_LATE_RECORDS);
    log.setConfiguration(index, confState);
    this.#filling.records.addConfiguration(log.group, index, confState);
    return this.#filling.records.sequence;
  }

  /** Empties a group's log after a snapshot. The log continues after `position`. */
  reset(log: GroupLog, position: LogPosition, confState: ConfState): number {
    assert(this.#holds(log), NO_LATE_RECORDS);
    this.#keepUntilDurable(log);
    log.reset(position);
    log.setConfiguration(position.index, confState);
    this.#filling.records.addReset(log.group, position);
    this.#filling.records.addConfiguration(log.group, position.index, confState);
    return this.#filling.records.sequence;
  }

  /**
   * Discards a group's entries up to `index`, which its state machine has stored durably. The
   * replica may have been destroyed during that flush, and its log is then left alone.
   */
  compact(log: GroupLog, index: number): void {
    if (index <= log.compacted.index || !this.#holds(log)) return;
    const term = log.term(index);
    assert(typeof term === "number", "a log is compacted at an index that it has");
    const position = { index, term };
    this.#filling.records.addCompaction(log.group, position);
    this.#filling.compactions.push({ log, position });
  }

  /**
   * Returns the bytes that compacting this group's log would free. If the group keeps too many old
   * segments from being reused, the result is at least the size of a segment.
   */
  bytesToCompact(log: GroupLog): number {
    const isPinning = this.bytesPinnedBy(log) > this.#pinnedBytesMax;
    return isPinning ? Math.max(log.appendedBytes, this.#segmentBytes) : log.appendedBytes;
  }

  /** Bytes by which the log can grow before its disk is full. */
  get spareBytes(): number {
    return this.#disk.spareBytes ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Returns the size of the completed segments from the oldest segment that this group needs
   * onward.
   */
  bytesPinnedBy(log: GroupLog): number {
    return this.#writer.bytesSince(log.oldestSegment ?? this.#writer.currentSegment);
  }

  /** Starts writing the appended records, unless a write is in progress. */
  flush(): void {
    if (this.#isWriting || this.#isClosed || this.#filling.records.isEmpty) return;
    const batch = this.#filling;
    const { records } = batch;
    if (this.#writer.isFirstOfSegment(records.length)) this.#addCheckpoint(records);
    const parts = records.seal();
    this.#isWriting = true;
    this.#filling = this.#idle;
    this.#idle = batch;
    this.#filling.records.reset(this.#salt, records.sequence + 1);
    this.#filling.compactions = [];
    this.#filling.emptiedSegment = Number.POSITIVE_INFINITY;
    const { clock } = this.#options;
    this.#writeStartMs = clock.monotonicMs();
    this.#writer.write(parts, (segment, offset) => {
      const durationMs = clock.monotonicMs() - this.#writeStartMs;
      this.#options.onWritten?.({ bytes: records.length, durationMs });
      this.#finishWrite(batch, segment, offset);
    });
  }

  /**
   * Writes a group's hard state again, to measure the disk. Returns false if the log is writing
   * anyway.
   */
  probe(log: GroupLog): boolean {
    if (this.#isWriting || this.#isClosed || this.hasWaiting) return false;
    this.#filling.records.addHardState(log.group, log.hardState);
    this.flush();
    return true;
  }

  /** Makes everything appended durable, unless the disk is full, and closes. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    if (this.#isFull) {
      this.#isClosed = true;
      await this.#writer.close();
      return;
    }
    for (const log of this.#logs.values()) {
      this.#filling.records.addHardState(log.group, log.hardState);
    }
    await new Promise<void>((resolve) => {
      this.#closeWaiter = resolve;
      this.flush();
      this.#wakeCloser();
    });
    this.#isClosed = true;
    await this.#writer.close();
  }

  #holds(log: GroupLog): boolean {
    return this.#logs.get(log.group) === log;
  }

  #finishWrite(batch: StoreBatch, segment: number, offset: number): void {
    const { placements, sequence } = batch.records;
    for (const placement of placements) {
      const { log, firstIndex, lastIndex, term, bytes } = placement;
      const location = { segment, offset: offset + placement.offset, bytes, batch: sequence };
      log.recordLocation({ firstIndex, lastIndex, term, location }, placement.generation);
      // Keep the last entry cached: it is applied next, so evicting it would cause an immediate
      // disk read.
      log.release(lastIndex - 1, CACHED_BYTES_MAX);
    }
    for (const { log, position } of batch.compactions) log.compact(position);
    const hasFreed = batch.compactions.length > 0 || batch.emptiedSegment < Infinity;
    if (hasFreed) this.#isDirtySegments = true;
    this.#isWriting = false;
    this.#durableSequence = sequence;
    if (this.#isDirtySegments) this.#freeSegments();
    this.#options.onDurable(sequence);
    this.flush();
    this.#wakeCloser();
  }

  #wakeCloser(): void {
    if (this.#isWriting || !this.#filling.records.isEmpty) return;
    this.#closeWaiter?.();
    this.#closeWaiter = undefined;
  }

  /**
   * Keeps the segments of a log that is being emptied until that change is durable. It takes effect
   * in memory immediately, but a crash may undo it.
   */
  #keepUntilDurable(log: GroupLog): void {
    const oldest = log.oldestSegment ?? Number.POSITIVE_INFINITY;
    this.#filling.emptiedSegment = Math.min(this.#filling.emptiedSegment, oldest);
  }

  /** Adds the state of every group, so that recovery can start at this batch's segment. */
  #addCheckpoint(records: LogBatch<GroupLog>): void {
    for (const [group, replicaId] of this.#destroyed) {
      records.addReplica(group, { replicaId, fate: "gone" });
    }
    for (const log of this.#logs.values()) {
      const { replicaId } = log;
      if (replicaId > 0) records.addReplica(log.group, { replicaId, fate: "present" });
      records.addCompaction(log.group, log.compacted);
      for (const { index, confState } of log.configurations) {
        records.addConfiguration(log.group, index, confState);
      }
      records.addHardState(log.group, log.hardState);
    }
    this.#isDirtySegments = true;
  }

  get #pinnedBytesMax(): number {
    return PINNED_SEGMENTS_MAX * this.#segmentBytes;
  }

  #freeSegments(): void {
    this.#isDirtySegments = false;
    const current = this.#writer.currentSegment;
    let needed = Math.min(current, this.#filling.emptiedSegment);
    for (const log of this.#logs.values()) needed = Math.min(needed, log.oldestSegment ?? current);
    this.#writer.removeBelow(needed);
    if (this.#writer.bytesSince(needed) < this.#pinnedBytesMax) return;
    for (const log of this.#logs.values()) {
      if (log.oldestSegment === needed) this.#rewriteForward(log);
    }
  }

  /** Writes a small group's live entries again, so that it no longer pins an old segment. */
  #rewriteForward(log: GroupLog): void {
    const bytesMax = Math.min(REWRITE_BYTES_MAX, this.#segmentBytes * REWRITE_SEGMENT_SHARE);
    if (log.recordBytes > bytesMax || this.#filling.records.length > bytesMax) return;
    const entries = log.entries(log.firstIndex(), log.lastIndex() + 1, Number.POSITIVE_INFINITY);
    assert(typeof entries !== "string", "the live entries of a log can be read");
    this.#filling.records.addEntries(log, entries);
    this.#isDirtySegments = true;
  }

  #recover(record: DecodedLogRecord, origin: RecoveredRecordSource, unnamed: GroupLog[]): void {
    if (record.kind === "replica") {
      this.#recoverReplica(record.group, record);
      return;
    }
    if (!this.#logs.has(record.group)) {
      // Releases up to 0.6.0 could compact a destroyed replica's log, and repeat that in their
      // checkpoints. The next replica is named before its first record, so these belong to no log.
      if (this.#destroyed.has(record.group)) return;
      unnamed.push(this.#newLog(record.group));
    }
    const log = this.group(record.group);
    switch (record.kind) {
      case "entries": {
        const { firstIndex, count, term, offset, bytes, changeIndex } = record;
        const location = { segment: origin.segment, offset, bytes, batch: origin.batch };
        log.recover({ firstIndex, lastIndex: firstIndex + count - 1, term, location });
        if (changeIndex > 0) log.noteChange(changeIndex);
        log.setCommit(record.commit);
        return;
      }
      case "hard-state": {
        const { term, vote, commit } = record;
        log.setHardState({ term, vote, commit: log.hardState.commit });
        log.setCommit(commit);
        return;
      }
      case "configuration":
        log.setConfiguration(record.index, record.confState);
        // A membership is stored only after its change has committed, so raise the commit index to
        // it. Otherwise, if all replicas had lost the commit index, they would use an older
        // membership whose members may be gone.
        log.setCommit(record.index);
        return;
      case "compaction":
        log.compact({ index: record.index, term: record.term });
        return;
      case "reset":
        log.reset({ index: record.index, term: record.term });
    }
  }

  /**
   * Drops the logs that records of a destroyed replica have begun. That happens in the first batch
   * of the oldest segment, since the checkpoint that names the replicas comes at its end.
   * @param unnamed the logs that the last batch has begun without a name. This empties it
   */
  #dropLeftovers(unnamed: GroupLog[]): void {
    for (let log = unnamed.pop(); log !== undefined; log = unnamed.pop()) {
      const isLeftover = log.replicaId === 0 && this.#destroyed.has(log.group);
      if (isLeftover && this.#holds(log)) this.#logs.delete(log.group);
    }
  }

  #recoverReplica(group: number, { replicaId, fate }: StoredReplica): void {
    const known = this.#logs.get(group);
    if (fate === "present") {
      (known ?? this.#newLog(group)).replicaId = replicaId;
      return;
    }
    this.#destroyed.set(group, Math.max(replicaId, this.destroyedReplica(group)));
    if (fate === "destroyed") this.#logs.delete(group);
  }

  #newLog(group: number): GroupLog {
    const log = new GroupLog(group, (location) => this.#readBack(location));
    this.#logs.set(group, log);
    return log;
  }

  #readBack(location: RecordLocation): readonly Entry[] {
    const bytes = this.#writer.read(location.segment, location.offset, location.bytes);
    const seed = batchChecksumSeed(this.#salt, location.batch);
    const entries = readEntries({ bytes, offset: 0, seed });
    if (entries !== undefined) return entries;
    const segment = segmentName(location.segment);
    throw new ClusterError(
      "LOG_CORRUPTED",
      `A record of the log is damaged in segment ${segment} at offset ${location.offset}`,
      { details: { segment, offset: location.offset } },
    );
  }

  #setFull(isFull: boolean): void {
    this.#isFull = isFull;
    this.#options.onDiskFull(isFull);
    // Writes that wait for space are not acknowledged yet, so `close` need not wait for them.
    if (isFull) this.#closeWaiter?.();
  }

  #fail(error: Error): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#closeWaiter?.();
    this.#options.onFatal(error);
  }
}

function newBatch(): StoreBatch {
  return {
    records: new LogBatch(),
    compactions: [],
    emptiedSegment: Number.POSITIVE_INFINITY,
  };
}

function assertComplete(log: GroupLog, recovered: RecoveredLog): void {
  const missing = log.missingIndex();
  if (missing === undefined) return;
  const oldest = recovered.segments[0]?.sequence ?? 0;
  throw new ClusterError(
    "LOG_CORRUPTED",
    `The log lacks entry ${missing} of group ${log.group}; its oldest segment is ` +
      segmentName(oldest),
    { details: { group: log.group, index: missing } },
  );
}

function randomSalt(random: Random): number {
  const bytes = random.nextBytes(4);
  return new DataView(bytes.buffer, bytes.byteOffset, 4).getUint32(0, true);
}
