/**
 * The keys of all tables.
 *
 * Every key starts with the partition (2 bytes) and the table (1 byte). Keys of invocations and of
 * keyed instances continue with the 8-byte partition key, so that a range of partition keys is a
 * range of rows in each table.
 */

import { allocateFromSharedChunk } from "#base/shared-bytes";
import { utf8Length, writeUtf8 } from "#base/utf8";
import {
  type InvocationId,
  invocationIdFromBytes,
  keyedPartitionKey,
  scopePartitionKey,
  splitServiceInstanceKey,
  writeInvocationId,
  writeKeyedPartitionKey,
} from "#core/model/index";

/** Tables by number; numbers are never reused. */
export const TABLES = {
  facts: 1,
  invocation: 2,
  journal: 3,
  event: 4,
  invoked: 5,
  instance: 6,
  inbox: 7,
  state: 8,
  promise: 9,
  timer: 10,
  expiry: 11,
  outbox: 12,
  deduplication: 13,
  slots: 14,
  limitWaiter: 15,
  request: 16,
  sinkPage: 17,
  schedule: 18,
  rules: 19,
  ends: 20,
  auditEntry: 21,
  auditSegment: 22,
  auditSource: 23,
  producer: 24,
  change: 26,
  changeHead: 27,
  claims: 28,
  ticket: 29,
  queuedTicket: 30,
  meter: 31,
  turnNode: 32,
  block: 33,
  group: 40,
  streamHead: 41,
  streamChunk: 42,
  streamSender: 43,
  objectService: 44,
  objectValues: 45,
  objectEntry: 46,
  objectQueue: 47,
  retry: 48,
  sleepPage: 49,
} as const;

/**
 * The table of the marker row, which says whether the other tables can be used. It sorts first, and
 * is not part of the state.
 */
const MARKER_TABLE = 0;

/** The length of the prefix of every key: partition id and table number. */
export const TABLE_PREFIX_BYTES = 3;
const ID_BYTES = 24;

/** Returns the prefix of all keys of one table. */
export function tablePrefix(partitionId: number, table: number): Uint8Array {
  const prefix = new Uint8Array(TABLE_PREFIX_BYTES);
  prefix[0] = partitionId >>> 8;
  prefix[1] = partitionId & 0xff;
  prefix[2] = table;
  return prefix;
}

/** Returns the key prefix of each table of a partition. */
export function tablePrefixes(
  partitionId: number,
): Readonly<Record<keyof typeof TABLES, Uint8Array>> {
  const tables = Object.entries(TABLES);
  const prefixes = tables.map(([name, table]) => [name, tablePrefix(partitionId, table)]);
  return Object.fromEntries(prefixes) as Record<keyof typeof TABLES, Uint8Array>;
}

/** Reads the partition id from a key of any table. */
export function partitionOfKey(key: Uint8Array): number {
  return (key[0] as number) * 256 + (key[1] as number);
}

export function partitionMarkerKey(partitionId: number): Uint8Array {
  return tablePrefix(partitionId, MARKER_TABLE);
}

/**
 * Returns the key of a change note, which lists the invocations that a flush changed: the
 * partition's marker key, followed by the log index.
 */
export function changeNoteKey(partitionId: number, index: number): Uint8Array {
  return sequenceKey(partitionMarkerKey(partitionId), index);
}

/** Reads the log index from a key made by `changeNoteKey`. */
export const logIndexOfChangeNoteKey = leadingUint64OfKey;

/**
 * The key range of a partition's change notes, which record the invocations that each flush
 * changed.
 */
export function changeNoteRange(partitionId: number): {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
} {
  return { start: changeNoteKey(partitionId, 0), end: scopeListKey(partitionId) };
}

/**
 * Returns the key of the row that lists a partition's scopes. It sorts after all change notes,
 * which share its prefix.
 */
export function scopeListKey(partitionId: number): Uint8Array {
  return concat(partitionMarkerKey(partitionId), Uint8Array.of(1));
}

/** The key range of all tables of a partition, without the partition marker row. */
export function partitionRange(partitionId: number): {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
} {
  const start = tablePrefix(partitionId, MARKER_TABLE + 1);
  return { start, end: prefixEnd(start.subarray(0, 2)) };
}

/** The key range of everything that a partition stores, including its marker and change notes. */
export function wholePartitionRange(partitionId: number): {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
} {
  return { start: partitionMarkerKey(partitionId), end: partitionRange(partitionId).end };
}

/** First key after all keys that start with the prefix. */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  const end = new Uint8Array(prefix);
  for (let i = end.length - 1; i >= 0; i--) {
    if ((end[i] as number) < 0xff) {
      end[i] = (end[i] as number) + 1;
      return end.subarray(0, i + 1);
    }
  }
  return new Uint8Array(0);
}

/** Returns the smallest key that is greater than `key`. */
export function keyAfter(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** Concatenates byte arrays into a new one. */
export function concat(...parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const result = allocateFromSharedChunk(length);
  let at = 0;
  for (const part of parts) {
    result.set(part, at);
    at += part.length;
  }
  return result;
}

export function invocationKey(prefix: Uint8Array, id: InvocationId): Uint8Array {
  const key = allocateFromSharedChunk(TABLE_PREFIX_BYTES + ID_BYTES);
  key.set(prefix);
  writeInvocationId(id, key, TABLE_PREFIX_BYTES);
  return key;
}

/** Invocation id in a key made by `invocationKey` or `numberedInvocationKey`. */
export function invocationIdOfKey(key: Uint8Array, offset = TABLE_PREFIX_BYTES): InvocationId {
  return invocationIdFromBytes(key.subarray(offset, offset + ID_BYTES));
}

/** Key of the n-th row under an invocation: journal chunks and events. */
export function numberedInvocationKey(
  prefix: Uint8Array,
  id: InvocationId,
  number: number,
): Uint8Array {
  const key = allocateFromSharedChunk(TABLE_PREFIX_BYTES + ID_BYTES + 4);
  key.set(prefix);
  writeInvocationId(id, key, TABLE_PREFIX_BYTES);
  writeUint32(key, TABLE_PREFIX_BYTES + ID_BYTES, number);
  return key;
}

/** Number in a key made by `numberedInvocationKey`. */
export function numberOfInvocationKey(key: Uint8Array): number {
  return readUint32(key, TABLE_PREFIX_BYTES + ID_BYTES);
}

/**
 * Builds the key of a row that sorts by time: the table's prefix, the time (8 bytes), and `rest`.
 */
function timedKey(prefix: Uint8Array, timeMs: number, rest: Uint8Array): Uint8Array {
  const key = allocateFromSharedChunk(TABLE_PREFIX_BYTES + 8 + rest.length);
  key.set(prefix);
  writeUint64(key, TABLE_PREFIX_BYTES, timeMs);
  key.set(rest, TABLE_PREFIX_BYTES + 8);
  return key;
}

/** Time in a key made by `timedKey`, or number in one made by `sequenceKey`. */
export function leadingUint64OfKey(key: Uint8Array): number {
  return readUint64(key, TABLE_PREFIX_BYTES);
}

export function sequenceKey(prefix: Uint8Array, sequence: number): Uint8Array {
  return timedKey(prefix, sequence, allocateFromSharedChunk(0));
}

export function instancePartitionKey(instance: string): bigint {
  const { scope, key } = splitServiceInstanceKey(instance);
  return scope === undefined ? keyedPartitionKey(key) : scopePartitionKey(scope);
}

/**
 * Returns the prefix of all keys of a scope, in a table of instances or invocations. An unscoped
 * object whose key equals the scope's name has the same prefix.
 */
export function scopePrefix(prefix: Uint8Array, scope: string): Uint8Array {
  const key = new Uint8Array(TABLE_PREFIX_BYTES + 8);
  key.set(prefix);
  new DataView(key.buffer).setBigUint64(TABLE_PREFIX_BYTES, scopePartitionKey(scope));
  return key;
}

const partitionKeyBytes = new Uint8Array(8);

/** Returns the prefix of all keys of one instance in a table: partition key, length, name. */
export function instancePrefix(prefix: Uint8Array, instance: string): Uint8Array {
  const length = utf8Length(instance);
  const key = allocateFromSharedChunk(TABLE_PREFIX_BYTES + 8 + 4 + length);
  key.set(prefix);
  const parts = splitServiceInstanceKey(instance);
  writeKeyedPartitionKey(parts.scope ?? parts.key, partitionKeyBytes);
  key.set(partitionKeyBytes, TABLE_PREFIX_BYTES);
  writeUint32(key, TABLE_PREFIX_BYTES + 8, length);
  writeUtf8(instance, key, TABLE_PREFIX_BYTES + 12);
  return key;
}

/** A byte order mark at the start of a name is part of the name. */
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * Splits a key that starts with `instancePrefix` into the instance's name and the bytes that follow
 * it.
 */
export function readInstanceKey(key: Uint8Array): {
  readonly instance: string;
  readonly rest: Uint8Array;
} {
  const start = TABLE_PREFIX_BYTES + 12;
  const end = start + readUint32(key, TABLE_PREFIX_BYTES + 8);
  return { instance: decoder.decode(key.subarray(start, end)), rest: key.subarray(end) };
}

/** Returns a prefix followed by the UTF-8 form of a text. */
export function prefixedTextKey(prefix: Uint8Array, text: string): Uint8Array {
  const key = allocateFromSharedChunk(prefix.length + utf8Length(text));
  key.set(prefix);
  writeUtf8(text, key, prefix.length);
  return key;
}

/** UTF-8 form of a text, for the end of a key. */
export function textKey(text: string): Uint8Array {
  const bytes = allocateFromSharedChunk(utf8Length(text));
  writeUtf8(text, bytes, 0);
  return bytes;
}

export function readTextKey(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** Big-endian form of a safe integer. */
export function uint64Key(value: number): Uint8Array {
  const bytes = allocateFromSharedChunk(8);
  writeUint64(bytes, 0, value);
  return bytes;
}

/** Reads a big-endian safe integer. */
export function readUint64(bytes: Uint8Array, at: number): number {
  return readUint32(bytes, at) * 2 ** 32 + readUint32(bytes, at + 4);
}

/** Writes a big-endian safe integer. */
export function writeUint64(bytes: Uint8Array, at: number, value: number): void {
  writeUint32(bytes, at, Math.floor(value / 2 ** 32));
  writeUint32(bytes, at + 4, value >>> 0);
}

/** Writes a big-endian number below 2^32. */
export function writeUint32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24;
  bytes[at + 1] = (value >>> 16) & 0xff;
  bytes[at + 2] = (value >>> 8) & 0xff;
  bytes[at + 3] = value & 0xff;
}

/** Reads a big-endian number below 2^32. */
export function readUint32(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] as number) * 2 ** 24 +
    (((bytes[at + 1] as number) << 16) |
      ((bytes[at + 2] as number) << 8) |
      (bytes[at + 3] as number))
  );
}
