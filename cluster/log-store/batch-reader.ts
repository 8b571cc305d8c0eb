import { ClusterError } from "#base/cluster-error";
import { type ConfState, type Entry, isConfChange } from "#raft";
import { ENTRY_TYPES, STORED_REPLICA_STATES, type StoredReplicaState } from "./log-batch.ts";
import {
  BATCH_HEADER_BYTES,
  type BatchHeader,
  batchChecksumSeed,
  checksum,
  dataViewOf,
  decodeBatchHeader,
  LogRecordKind,
  RECORD_HEADER_BYTES,
  readUint64,
} from "./record-format.ts";

const EMPTY_BYTES = new Uint8Array(0);

/** The encoded bytes of a log record, and the seed of its checksum. */
export interface EncodedLogRecord {
  readonly bytes: Uint8Array;
  /** Offset at which the record starts in `bytes`. */
  readonly offset: number;
  readonly seed: number;
}

/** A record as read from disk. Its fields depend on its kind. */
export type DecodedLogRecord =
  | {
      readonly kind: "entries";
      readonly group: number;
      readonly firstIndex: number;
      readonly term: number;
      readonly commit: number;
      readonly count: number;
      /** Index of the last membership change among the record's entries; 0 for none. */
      readonly changeIndex: number;
      /** Offset of the record in the bytes it was read from, and its length. */
      readonly offset: number;
      readonly bytes: number;
    }
  | {
      readonly kind: "hard-state";
      readonly group: number;
      readonly term: number;
      readonly vote: number;
      readonly commit: number;
    }
  | {
      readonly kind: "compaction" | "reset";
      readonly group: number;
      readonly index: number;
      readonly term: number;
    }
  | {
      readonly kind: "configuration";
      readonly group: number;
      readonly index: number;
      readonly confState: ConfState;
    }
  | {
      readonly kind: "replica";
      readonly group: number;
      readonly replicaId: number;
      readonly fate: StoredReplicaState;
    };

/** A complete batch whose checksums are all valid. */
export interface DecodedLogBatch {
  readonly header: BatchHeader;
  readonly records: readonly DecodedLogRecord[];
  /** Offset right after the last record, before padding. */
  readonly end: number;
}

/** Reads the batch at `offset`. Returns `undefined` if it is incomplete or a checksum fails. */
export function readBatch(
  bytes: Uint8Array,
  offset: number,
  salt: number,
): DecodedLogBatch | undefined {
  const header = decodeBatchHeader(bytes, offset, salt);
  if (header === undefined) return undefined;
  const end = offset + BATCH_HEADER_BYTES + header.bodyBytes;
  if (end > bytes.length) return undefined;
  const seed = batchChecksumSeed(salt, header.sequence);
  const records: DecodedLogRecord[] = [];
  let position = offset + BATCH_HEADER_BYTES;
  while (position < end && records.length < header.recordCount) {
    const length = verifiedLength({ bytes, offset: position, seed }, end);
    if (length === undefined) return undefined;
    records.push(decodeRecord(bytes, position, length));
    position += length;
  }
  const isWhole = position === end && records.length === header.recordCount;
  return isWhole ? { header, records, end } : undefined;
}

/**
 * Decodes the entries of one record. Returns `undefined` if its checksum fails or it is of another
 * kind. Payloads are copied, so that they do not keep the read buffer alive.
 */
export function readEntries(source: EncodedLogRecord): Entry[] | undefined {
  const { bytes, offset } = source;
  if (verifiedLength(source, bytes.length) === undefined) return undefined;
  const view = dataViewOf(bytes);
  const body = offset + RECORD_HEADER_BYTES;
  if (view.getUint32(body, true) !== LogRecordKind.entries) return undefined;
  const firstIndex = readUint64(view, body + 8);
  const term = readUint64(view, body + 16);
  const count = view.getUint32(body + 32, true);
  const entries: Entry[] = [];
  let position = body + 36;
  for (let i = 0; i < count; i++) {
    const type = ENTRY_TYPES[view.getUint8(position)] ?? "normal";
    const length = view.getUint32(position + 1, true);
    const start = position + 5;
    const data = length === 0 ? EMPTY_BYTES : bytes.slice(start, start + length);
    entries.push({ term, index: firstIndex + i, type, data });
    position = start + length;
  }
  return entries;
}

/** Returns the length of the record with its header, or `undefined` if its checksum fails. */
function verifiedLength(source: EncodedLogRecord, end: number): number | undefined {
  const { bytes, offset, seed } = source;
  if (offset + RECORD_HEADER_BYTES > end) return undefined;
  const view = dataViewOf(bytes);
  const length = RECORD_HEADER_BYTES + view.getUint32(offset + 4, true);
  if (offset + length > end || length < RECORD_HEADER_BYTES + 8) return undefined;
  const expected = checksum(bytes.subarray(offset + 4, offset + length), seed);
  return view.getUint32(offset, true) === expected ? length : undefined;
}

function decodeRecord(bytes: Uint8Array, offset: number, length: number): DecodedLogRecord {
  const view = dataViewOf(bytes);
  const body = offset + RECORD_HEADER_BYTES;
  const kind = view.getUint32(body, true);
  const group = view.getUint32(body + 4, true);
  switch (kind) {
    case LogRecordKind.entries:
      return {
        kind: "entries",
        group,
        firstIndex: readUint64(view, body + 8),
        term: readUint64(view, body + 16),
        commit: readUint64(view, body + 24),
        count: view.getUint32(body + 32, true),
        changeIndex: findChange(view, body),
        offset,
        bytes: length,
      };
    case LogRecordKind.hardState:
      return {
        kind: "hard-state",
        group,
        term: readUint64(view, body + 8),
        vote: readUint64(view, body + 16),
        commit: readUint64(view, body + 24),
      };
    case LogRecordKind.compaction:
    case LogRecordKind.reset:
      return {
        kind: kind === LogRecordKind.reset ? "reset" : "compaction",
        group,
        index: readUint64(view, body + 8),
        term: readUint64(view, body + 16),
      };
    case LogRecordKind.configuration:
      return {
        kind: "configuration",
        group,
        index: readUint64(view, body + 8),
        confState: decodeConfState(view, body + 16),
      };
    case LogRecordKind.replica:
      return {
        kind: "replica",
        group,
        replicaId: readUint64(view, body + 8),
        fate: STORED_REPLICA_STATES[view.getUint32(body + 16, true)] ?? "gone",
      };
    default:
      // The checksum is valid, so this is not damage: a newer version wrote the record.
      throw new ClusterError("LOG_CORRUPTED", `Unknown record kind ${kind} in the log`);
  }
}

/** Index of the last entry of a record that changes the membership; 0 for none. */
function findChange(view: DataView, body: number): number {
  const firstIndex = readUint64(view, body + 8);
  const count = view.getUint32(body + 32, true);
  let position = body + 36;
  let found = 0;
  for (let i = 0; i < count; i++) {
    if (isConfChange(ENTRY_TYPES[view.getUint8(position)] ?? "normal")) found = firstIndex + i;
    position += 5 + view.getUint32(position + 1, true);
  }
  return found;
}

function decodeConfState(view: DataView, start: number): ConfState {
  const autoLeave = view.getUint32(start, true) === 1;
  let offset = start + 4;
  const readIds = (): number[] => {
    const count = view.getUint32(offset, true);
    offset += 4;
    const ids: number[] = [];
    for (let i = 0; i < count; i++) {
      ids.push(readUint64(view, offset));
      offset += 8;
    }
    return ids;
  };
  return {
    voters: readIds(),
    learners: readIds(),
    votersOutgoing: readIds(),
    learnersNext: readIds(),
    autoLeave,
  };
}
