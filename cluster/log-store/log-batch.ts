import { assert } from "#base/assert";
import type { ConfState, Entry, EntryType, HardState } from "#raft";
import {
  alignUp,
  BATCH_HEADER_BYTES,
  batchChecksumSeed,
  checksum,
  dataViewOf,
  encodeBatchHeader,
  LogRecordKind,
  RECORD_HEADER_BYTES,
  writeUint64,
} from "./record-format.ts";

/** The location of an entries record within a batch. */
export interface EntriesLocation<Log extends GroupLogState> {
  readonly log: Log;
  /**
   * The log's truncation count when these entries were added. A higher count later means that they
   * may have been overwritten.
   */
  readonly generation: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly term: number;
  /** Offset of the record from the start of the batch. */
  readonly offset: number;
  /** Bytes of the record, header included. */
  readonly bytes: number;
}

/** The fields of a Raft group's log that a write batch needs. */
export interface GroupLogState {
  readonly group: number;
  readonly generation: number;
  readonly hardState: HardState;
}

export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

/**
 * A replica's state, as recorded in the log store. `present`: the group's log belongs to this
 * replica. `destroyed`: this record removes the replica and its log. `gone`: the replica was
 * removed earlier, and the log may belong to a later replica.
 */
export type StoredReplicaState = "present" | "destroyed" | "gone";

/** A replica that this node holds, or once held and must never hold again. */
export interface StoredReplica {
  readonly replicaId: number;
  readonly fate: StoredReplicaState;
}

/** The states that a replica record can hold, indexed by their number on disk. */
export const STORED_REPLICA_STATES: readonly StoredReplicaState[] = [
  "present",
  "destroyed",
  "gone",
];

const INITIAL_BYTES = 256 * 1024;
/** If a huge batch has grown the buffer beyond this size, the buffer is freed afterwards. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;
/**
 * Payloads of this size or more are written from their own memory. Smaller ones are cheaper to
 * copy.
 */
const REFERENCED_BYTES_MIN = 64 * 1024;
const ENTRIES_HEADER_BYTES = 36;
const ENTRY_HEADER_BYTES = 5;

export const ENTRY_TYPES: readonly EntryType[] = [
  "normal",
  "conf-change",
  "conf-change-v2",
  "part",
  "last-part",
];

/**
 * A large payload that is not copied into the buffer, but inserted between its bytes by the write.
 */
interface Insertion {
  /** The offset in the batch's buffer at which the payload is inserted. */
  readonly at: number;
  readonly data: Uint8Array;
}

/**
 * Collects the records of all groups that one write will make durable.
 *
 * Records are encoded directly into the write buffer. The batch keeps references only to large
 * payloads, which must not change until they are written. A batch is reused: `reset` starts the
 * next one in the same buffer.
 */
export class LogBatch<Log extends GroupLogState> {
  /** For each record of log entries in this batch, in order: its log, index range and offset. */
  placements: EntriesLocation<Log>[] = [];
  #bytes = new Uint8Array(INITIAL_BYTES);
  #view = dataViewOf(this.#bytes);
  /** Bytes in the buffer. */
  #length = BATCH_HEADER_BYTES;
  #insertions: Insertion[] = [];
  #insertedBytes = 0;
  #recordCount = 0;
  #sequence = 0;
  #salt = 0;
  #seed = 0;

  get sequence(): number {
    return this.#sequence;
  }

  /** True when there is nothing to write. */
  get isEmpty(): boolean {
    return this.#recordCount === 0;
  }

  /** The size of the batch in bytes, including its header and the inserted payloads. */
  get length(): number {
    return this.#length + this.#insertedBytes;
  }

  reset(salt: number, sequence: number): void {
    if (this.#bytes.length > KEPT_BYTES_MAX) {
      this.#bytes = new Uint8Array(INITIAL_BYTES);
      this.#view = dataViewOf(this.#bytes);
    }
    this.placements = [];
    this.#length = BATCH_HEADER_BYTES;
    this.#insertions = [];
    this.#insertedBytes = 0;
    this.#recordCount = 0;
    this.#sequence = sequence;
    this.#salt = salt;
    this.#seed = batchChecksumSeed(salt, sequence);
  }

  /** Adds consecutive entries, in one record per run of equal terms. */
  addEntries(log: Log, entries: readonly Entry[]): void {
    let from = 0;
    while (from < entries.length) {
      const { term } = entries[from] as Entry;
      let to = from + 1;
      while (to < entries.length && (entries[to] as Entry).term === term) to++;
      this.#addRun(log, to - from === entries.length ? entries : entries.slice(from, to));
      from = to;
    }
  }

  addHardState(group: number, hardState: HardState): void {
    const start = this.#begin(LogRecordKind.hardState, group, 24);
    writeUint64(this.#view, start + 8, hardState.term);
    writeUint64(this.#view, start + 16, hardState.vote);
    writeUint64(this.#view, start + 24, hardState.commit);
    this.#end(start + 32);
  }

  addCompaction(group: number, position: LogPosition): void {
    this.#addPosition(LogRecordKind.compaction, group, position);
  }

  addReset(group: number, position: LogPosition): void {
    this.#addPosition(LogRecordKind.reset, group, position);
  }

  addReplica(group: number, replica: StoredReplica): void {
    const start = this.#begin(LogRecordKind.replica, group, 12);
    writeUint64(this.#view, start + 8, replica.replicaId);
    this.#view.setUint32(start + 16, STORED_REPLICA_STATES.indexOf(replica.fate), true);
    this.#end(start + 20);
  }

  addConfiguration(group: number, index: number, confState: ConfState): void {
    const lists = [
      confState.voters,
      confState.learners,
      confState.votersOutgoing,
      confState.learnersNext,
    ];
    const idCount = lists.reduce((count, ids) => count + ids.length, 0);
    const start = this.#begin(
      LogRecordKind.configuration,
      group,
      12 + lists.length * 4 + idCount * 8,
    );
    writeUint64(this.#view, start + 8, index);
    this.#view.setUint32(start + 16, confState.autoLeave ? 1 : 0, true);
    let offset = start + 20;
    for (const ids of lists) {
      this.#view.setUint32(offset, ids.length, true);
      offset += 4;
      for (const id of ids) {
        writeUint64(this.#view, offset, id);
        offset += 8;
      }
    }
    this.#end(offset);
  }

  /** Finishes the batch, padded to the alignment; its parts are valid until `reset`. */
  seal(): readonly Uint8Array[] {
    assert(this.#recordCount > 0, "a sealed batch has records");
    const { length } = this;
    const padding = alignUp(length) - length;
    this.#reserve(padding);
    const end = this.#length + padding;
    this.#bytes.fill(0, this.#length, end);
    encodeBatchHeader(this.#bytes, this.#salt, {
      sequence: this.#sequence,
      bodyBytes: length - BATCH_HEADER_BYTES,
      recordCount: this.#recordCount,
    });
    return this.#parts(0, end, 0);
  }

  /**
   * Returns the buffer's bytes between two positions, interleaved with the payloads inserted there.
   */
  #parts(start: number, end: number, firstInsertion: number): readonly Uint8Array[] {
    if (firstInsertion === this.#insertions.length) return [this.#bytes.subarray(start, end)];
    const parts: Uint8Array[] = [];
    let from = start;
    for (let i = firstInsertion; i < this.#insertions.length; i++) {
      const { at, data } = this.#insertions[i] as Insertion;
      parts.push(this.#bytes.subarray(from, at), data);
      from = at;
    }
    if (from < end) parts.push(this.#bytes.subarray(from, end));
    return parts;
  }

  #addRun(log: Log, entries: readonly Entry[]): void {
    const first = entries[0] as Entry;
    let bodyBytes = ENTRIES_HEADER_BYTES - 8;
    for (const { data } of entries) {
      bodyBytes += ENTRY_HEADER_BYTES + (data.length < REFERENCED_BYTES_MIN ? data.length : 0);
    }
    const recordOffset = this.length;
    const firstInsertion = this.#insertions.length;
    const start = this.#begin(LogRecordKind.entries, log.group, bodyBytes);
    const view = this.#view;
    writeUint64(view, start + 8, first.index);
    writeUint64(view, start + 16, first.term);
    writeUint64(view, start + 24, log.hardState.commit);
    view.setUint32(start + 32, entries.length, true);
    let offset = start + ENTRIES_HEADER_BYTES;
    for (const { type, data } of entries) {
      view.setUint8(offset, ENTRY_TYPES.indexOf(type));
      view.setUint32(offset + 1, data.length, true);
      offset += ENTRY_HEADER_BYTES;
      if (data.length < REFERENCED_BYTES_MIN) {
        this.#bytes.set(data, offset);
        offset += data.length;
      } else {
        this.#insertions.push({ at: offset, data });
        this.#insertedBytes += data.length;
      }
    }
    this.#end(offset, firstInsertion);
    this.placements.push({
      log,
      generation: log.generation,
      firstIndex: first.index,
      lastIndex: first.index + entries.length - 1,
      term: first.term,
      offset: recordOffset,
      bytes: this.length - recordOffset,
    });
  }

  #addPosition(kind: number, group: number, position: LogPosition): void {
    const start = this.#begin(kind, group, 16);
    writeUint64(this.#view, start + 8, position.index);
    writeUint64(this.#view, start + 16, position.term);
    this.#end(start + 24);
  }

  /** Reserves space for a record, writes its kind and group, and returns the offset of its body. */
  #begin(kind: number, group: number, bytesAfterGroup: number): number {
    this.#reserve(RECORD_HEADER_BYTES + 8 + bytesAfterGroup);
    const start = this.#length + RECORD_HEADER_BYTES;
    this.#view.setUint32(start, kind, true);
    this.#view.setUint32(start + 4, group, true);
    return start;
  }

  #end(end: number, firstInsertion = this.#insertions.length): void {
    const start = this.#length;
    let bodyBytes = end - start - RECORD_HEADER_BYTES;
    for (let i = firstInsertion; i < this.#insertions.length; i++) {
      bodyBytes += (this.#insertions[i] as Insertion).data.length;
    }
    this.#view.setUint32(start + 4, bodyBytes, true);
    let sum = this.#seed;
    for (const part of this.#parts(start + 4, end, firstInsertion)) sum = checksum(part, sum);
    this.#view.setUint32(start, sum, true);
    this.#length = end;
    this.#recordCount++;
  }

  #reserve(count: number): void {
    const needed = this.#length + count + 8;
    if (needed <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = grown;
    this.#view = dataViewOf(grown);
  }
}
