/**
 * Layout of the shared log on disk. All numbers are little-endian.
 *
 * A segment is a 64-byte header followed by batches at offsets divisible by eight. A batch is the
 * data of one write: a 32-byte header and records. A record is checksum, length and body; the body
 * starts with kind and group. Every checksum is seeded with the log's salt and the batch's sequence
 * number, so stale bytes in a recycled segment never pass verification.
 */
import { crc32 } from "node:zlib";

import type { StoredFormat } from "#base/format-version";

/** The kinds of records, with their numbers on disk. */
export const LogRecordKind = {
  /**
   * Consecutive entries of one term. They replace all earlier entries from their first index on.
   */
  entries: 1,
  hardState: 2,
  /** Marks the entries up to an index as no longer needed. */
  compaction: 3,
  /** Membership as of an index. */
  configuration: 4,
  /** The log was emptied because a snapshot was installed. It continues after the given index. */
  reset: 5,
  /** Names the replica of the group that this node holds, or has destroyed. */
  replica: 7,
} as const;

/** The ASCII letters `STLG`, little-endian. */
export const SEGMENT_MAGIC = 0x474c_5453;
/** The ASCII letters `BTCH`, little-endian. */
export const BATCH_MAGIC = 0x4843_5442;
/**
 * Format of the segments that this build writes. Format 2 added the records that name the replica.
 * Raise it for every new kind of record that an older build does not know.
 */
export const SEGMENT_FORMAT_VERSION = 2;
export const SEGMENT_HEADER_BYTES = 64;
export const BATCH_HEADER_BYTES = 32;
/** Size of a record's header, which holds its checksum and length. */
export const RECORD_HEADER_BYTES = 8;
export const ALIGNMENT_BYTES = 8;

const TWO_32 = 2 ** 32;

export interface SegmentHeader {
  readonly sequence: number;
  /** A random number that seeds the checksums. It is the same in all segments of a log. */
  readonly salt: number;
  /** The offset at which the previous segment's batches end; zero in the first segment. */
  readonly previousEnd: number;
}

/** A segment header as read from disk, including the segment's format versions. */
export interface StoredSegmentHeader extends SegmentHeader, StoredFormat {}

export interface BatchHeader {
  readonly sequence: number;
  /** Bytes of all records, padding excluded. */
  readonly bodyBytes: number;
  readonly recordCount: number;
}

/** Rounds up to the next offset at which a batch may start. */
export function alignUp(offset: number): number {
  return Math.ceil(offset / ALIGNMENT_BYTES) * ALIGNMENT_BYTES;
}

/** Seed of all checksums of a batch. */
export function batchChecksumSeed(salt: number, sequence: number): number {
  return (salt ^ Math.imul(sequence % TWO_32, 0x9e37_79b1) ^ Math.floor(sequence / TWO_32)) >>> 0;
}

/** Seeded checksum of all of `bytes`. */
export function checksum(bytes: Uint8Array, seed: number): number {
  return crc32(bytes, seed);
}

/** Writes an unsigned safe integer as eight bytes. */
export function writeUint64(view: DataView, offset: number, value: number): void {
  view.setUint32(offset, value % TWO_32, true);
  view.setUint32(offset + 4, Math.floor(value / TWO_32), true);
}

/** Reads eight bytes; a value above the safe integers comes back as NaN. */
export function readUint64(view: DataView, offset: number): number {
  const value = view.getUint32(offset + 4, true) * TWO_32 + view.getUint32(offset, true);
  return Number.isSafeInteger(value) ? value : Number.NaN;
}

export function encodeSegmentHeader(header: SegmentHeader): Uint8Array {
  const bytes = new Uint8Array(SEGMENT_HEADER_BYTES);
  const view = dataViewOf(bytes);
  view.setUint32(0, SEGMENT_MAGIC, true);
  view.setUint32(8, SEGMENT_FORMAT_VERSION, true);
  view.setUint32(12, header.salt, true);
  writeUint64(view, 16, header.sequence);
  writeUint64(view, 24, header.previousEnd);
  view.setUint32(32, SEGMENT_FORMAT_VERSION, true);
  view.setUint32(4, checksum(bytes.subarray(8, SEGMENT_HEADER_BYTES), SEGMENT_MAGIC), true);
  return bytes;
}

/**
 * Decodes a segment header of any format. Returns `undefined` if the bytes are not a valid header.
 */
export function decodeSegmentHeader(bytes: Uint8Array): StoredSegmentHeader | undefined {
  if (bytes.length < SEGMENT_HEADER_BYTES) return undefined;
  const view = dataViewOf(bytes);
  if (view.getUint32(0, true) !== SEGMENT_MAGIC) return undefined;
  const expected = checksum(bytes.subarray(8, SEGMENT_HEADER_BYTES), SEGMENT_MAGIC);
  if (view.getUint32(4, true) !== expected) return undefined;
  const formatVersion = view.getUint32(8, true);
  return {
    formatVersion,
    // Format 1 stored zero for `minReaderVersion`, so fall back to the format version.
    minReaderVersion: view.getUint32(32, true) || formatVersion,
    salt: view.getUint32(12, true),
    sequence: readUint64(view, 16),
    previousEnd: readUint64(view, 24),
  };
}

/** Writes the header of a batch at the start of `bytes`. */
export function encodeBatchHeader(bytes: Uint8Array, salt: number, header: BatchHeader): void {
  const view = dataViewOf(bytes);
  view.setUint32(0, BATCH_MAGIC, true);
  view.setUint32(8, header.bodyBytes, true);
  view.setUint32(12, header.recordCount, true);
  writeUint64(view, 16, header.sequence);
  writeUint64(view, 24, 0);
  const seed = batchChecksumSeed(salt, header.sequence);
  view.setUint32(4, checksum(bytes.subarray(8, BATCH_HEADER_BYTES), seed), true);
}

export function decodeBatchHeader(
  bytes: Uint8Array,
  offset: number,
  salt: number,
): BatchHeader | undefined {
  if (offset + BATCH_HEADER_BYTES > bytes.length) return undefined;
  const view = dataViewOf(bytes);
  if (view.getUint32(offset, true) !== BATCH_MAGIC) return undefined;
  const sequence = readUint64(view, offset + 16);
  if (Number.isNaN(sequence)) return undefined;
  const seed = batchChecksumSeed(salt, sequence);
  const expected = checksum(bytes.subarray(offset + 8, offset + BATCH_HEADER_BYTES), seed);
  if (view.getUint32(offset + 4, true) !== expected) return undefined;
  return {
    sequence,
    bodyBytes: view.getUint32(offset + 8, true),
    recordCount: view.getUint32(offset + 12, true),
  };
}

/** A view over exactly these bytes. */
export function dataViewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
