/** Reads fetched batches a slice at a time, without the records of aborted transactions. */
import { IS_COMPRESSED, IS_CONTROL, IS_TRANSACTIONAL, Reader } from "@platformatic/kafka";
import { DECOMPRESSORS } from "./decompress.ts";
import type { PartitionFetchResponse } from "./fetch-response.ts";

/**
 * Maximum size of a slice (the records that one read returns), counting a fixed overhead per
 * record. The last record may exceed it. It bounds the time of one read.
 */
export const RECORD_SLICE_BYTES = 1024 * 1024;
/**
 * The fixed overhead, in bytes, that each batch, record and header adds to the size of a slice of
 * records.
 */
const WEIGHTS = { batch: 512, record: 512, header: 128 };
/**
 * Maximum number of headers parsed per Kafka record. It is one above the limit for an invocation,
 * so a record with too many is refused without parsing millions of them.
 */
const HEADERS_MAX = 10_001;
const HAS_APPEND_TIME = 1 << 3;
const VERSION = 2;
/** Byte offsets of the fields in a record batch. The batch's length counts from `lengthEnd`. */
const AT = {
  length: 8,
  lengthEnd: 12,
  version: 16,
  attributes: 21,
  lastOffsetDelta: 23,
  firstTime: 27,
  lastTime: 35,
  producerId: 43,
  count: 57,
  records: 61,
};

export interface KafkaRecord {
  readonly offset: number;
  readonly timestampMs: number;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: readonly (readonly [name: Buffer | null, value: Buffer | null])[];
}

export interface RecordSlice {
  readonly records: readonly KafkaRecord[];
  /** The offset after these records and any that were skipped. */
  readonly nextOffset: number;
  /**
   * The size of the records plus that of the batches decompressed for them, including fixed
   * overheads.
   */
  readonly bytes: number;
}

/** A batch is too large or damaged. Earlier slices have returned all records before it. */
export class UnreadableBatchError extends Error {
  /** The first offset after the batch. */
  readonly nextOffset: number;

  constructor(batch: Buffer, problem: string) {
    const [first, next] = [firstOffsetOf(batch), nextOffsetOf(batch)];
    super(`The batch with the offsets ${first} to ${next - 1} ${problem}`);
    this.nextOffset = next;
  }
}

interface OpenBatch {
  readonly batch: Buffer;
  readonly records: Reader;
  left: number;
}

/**
 * Reads the record batches that one fetch returned for one partition. Batches stay compressed until
 * they are reached, and records are returned in slices of bounded size, which limits memory and
 * time on the event loop. Control batches and the batches of aborted transactions are skipped.
 */
export class BatchReader {
  readonly #bytesMax: number;
  /** The aborted transactions that have not been reached yet, with the earliest last. */
  readonly #aborted: PartitionFetchResponse["aborted"][number][];
  readonly #aborting = new Set<bigint>();
  #rest: Buffer;
  #open: OpenBatch | undefined;
  #nextOffset: number;

  /**
   * @param from the first offset to return; the first batch may begin before it
   * @param bytesMax the maximum size of one decompressed batch
   */
  constructor({ batches, aborted }: PartitionFetchResponse, from: number, bytesMax: number) {
    this.#rest = batches;
    this.#aborted = aborted.toSorted((a, b) => b.firstOffset - a.firstOffset);
    this.#nextOffset = from;
    this.#bytesMax = bytesMax;
  }

  /**
   * Whether a decompressed batch still has unread records. If so, the next slice reads only from
   * that batch.
   */
  get isInBatch(): boolean {
    return this.#open !== undefined;
  }

  get isDone(): boolean {
    return this.#open === undefined && this.#peek() === undefined;
  }

  /**
   * Returns the next slice of records, decompressing batches as needed.
   * @throws UnreadableBatchError
   */
  async next(): Promise<RecordSlice> {
    const records: KafkaRecord[] = [];
    const [opensBatches, from] = [!this.isInBatch, this.#nextOffset];
    let bytes = 0;
    try {
      while (bytes < RECORD_SLICE_BYTES) {
        const batch = opensBatches && !this.isInBatch ? this.#peek() : undefined;
        if (batch !== undefined) {
          await this.#enter(batch);
          bytes += WEIGHTS.batch + (this.#open?.records.buffer.length ?? 0);
        } else if (this.#open === undefined) break;
        else bytes += this.#read(this.#open, records);
      }
    } catch (error) {
      // Return the records that were read before the error. The next call hits the same error and
      // throws it.
      if (this.#nextOffset === from) throw error;
    }
    return { records, nextOffset: this.#nextOffset, bytes };
  }

  /** Returns the next batch, if the buffer contains all of it. */
  #peek(): Buffer | undefined {
    const rest = this.#rest;
    if (rest.length < AT.records) return undefined;
    const length = Math.max(AT.records, AT.lengthEnd + rest.readInt32BE(AT.length));
    return length <= rest.length ? rest.subarray(0, length) : undefined;
  }

  async #enter(batch: Buffer): Promise<void> {
    if (batch.readInt8(AT.version) !== VERSION) {
      throw new UnreadableBatchError(batch, "has a format from before Kafka 0.11");
    }
    const [attributes, next] = [batch.readInt16BE(AT.attributes), nextOffsetOf(batch)];
    const producerId = batch.readBigInt64BE(AT.producerId);
    const aborted = this.#aborted;
    for (let each = aborted.at(-1); each && each.firstOffset < next; each = aborted.at(-1)) {
      this.#aborting.add(each.producerId);
      aborted.pop();
    }
    // Each control marker ends the transaction of its producer.
    if (attributes & IS_CONTROL) this.#aborting.delete(producerId);
    const isAborted = attributes & IS_TRANSACTIONAL && this.#aborting.has(producerId);
    const left = attributes & IS_CONTROL || isAborted ? 0 : batch.readInt32BE(AT.count);
    if (left > 0) this.#open = { batch, records: Reader.from(await this.#unpack(batch)), left };
    else this.#nextOffset = Math.max(this.#nextOffset, next);
    this.#rest = this.#rest.subarray(batch.length);
  }

  async #unpack(batch: Buffer): Promise<Buffer> {
    const decompress = DECOMPRESSORS[batch.readInt16BE(AT.attributes) & IS_COMPRESSED];
    if (decompress === undefined) throw new UnreadableBatchError(batch, "has an unknown codec");
    const unpacked = await decompress(batch.subarray(AT.records), this.#bytesMax).catch(() => {
      throw new UnreadableBatchError(batch, "is damaged");
    });
    if (unpacked !== undefined) return unpacked;
    const problem = `unpacks to more than stet.max.batch.bytes (${this.#bytesMax}) allows`;
    throw new UnreadableBatchError(batch, problem);
  }

  /** Reads one record, and returns its size including fixed overheads. */
  #read(open: OpenBatch, records: KafkaRecord[]): number {
    const start = open.records.position;
    let record: KafkaRecord;
    try {
      record = readRecord(open);
    } catch {
      open.records.position = start;
      throw new UnreadableBatchError(open.batch, "is damaged");
    }
    if (record.offset >= this.#nextOffset) {
      records.push(record);
      this.#nextOffset = record.offset + 1;
    }
    if (--open.left === 0) {
      this.#nextOffset = Math.max(this.#nextOffset, nextOffsetOf(open.batch));
      this.#open = undefined;
    }
    return open.records.position - start + WEIGHTS.record + WEIGHTS.header * record.headers.length;
  }
}

function readRecord({ batch, records }: OpenBatch): KafkaRecord {
  const length = records.readVarInt();
  const end = records.position + length;
  // Skip the record's attributes, which Kafka does not use.
  records.readInt8();
  const time = batch.readBigInt64BE(AT.firstTime) + records.readVarInt64();
  const offset = firstOffsetOf(batch) + records.readVarInt();
  const [key, value] = [records.readVarIntBytes(), records.readVarIntBytes()];
  const headers: KafkaRecord["headers"][number][] = [];
  for (let left = Math.min(records.readVarInt(), HEADERS_MAX); left > 0; left--) {
    headers.push([records.readVarIntBytes(), records.readVarIntBytes()]);
  }
  if (records.position > end) throw new RangeError("The record is longer than it says");
  records.position = end;
  const isAppendTime = batch.readInt16BE(AT.attributes) & HAS_APPEND_TIME;
  const timestampMs = Number(isAppendTime ? batch.readBigInt64BE(AT.lastTime) : time);
  return { offset, timestampMs, key, value, headers };
}

function firstOffsetOf(batch: Buffer): number {
  return Number(batch.readBigInt64BE(0));
}

function nextOffsetOf(batch: Buffer): number {
  const isCurrent = batch.readInt8(AT.version) === VERSION;
  return firstOffsetOf(batch) + (isCurrent ? batch.readInt32BE(AT.lastOffsetDelta) : 0) + 1;
}
