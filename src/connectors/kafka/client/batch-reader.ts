/** Reads fetched batches a slice at a time, without the records of aborted transactions. */
import { IS_COMPRESSED, IS_CONTROL, IS_TRANSACTIONAL, Reader } from "@platformatic/kafka";
import { DECOMPRESSORS } from "./decompress.ts";
import type { FetchedPart } from "./fetch-answer.ts";

/** A slice ends once it weighs this much, which bounds the time that it takes to read. */
export const SLICE_BYTES = 1024 * 1024;
/** What each weighs beside its contents. */
const WEIGHTS = { batch: 512, record: 512, header: 128 };
/** One more than a call may have, so that the record is refused without reading millions. */
const HEADERS_MAX = 10_001;
const HAS_APPEND_TIME = 1 << 3;
const VERSION = 2;
/** Where the fields of a batch are. Its length counts from `lengthEnd`. */
const AT = {
  ...{ length: 8, lengthEnd: 12, version: 16, attributes: 21, lastOffsetDelta: 23 },
  ...{ firstTime: 27, lastTime: 35, producerId: 43, count: 57, records: 61 },
};

export interface KafkaRecord {
  readonly offset: number;
  readonly timestampMs: number;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers: readonly (readonly [name: Buffer | null, value: Buffer | null])[];
}

export interface Slice {
  readonly records: readonly KafkaRecord[];
  /** Behind the records, and behind what was left out. */
  readonly nextOffset: number;
  /** What the records weigh, and the batches that were unpacked for them. */
  readonly bytes: number;
}

/** A batch is too large or damaged. All records before it were in earlier slices. */
export class UnreadableBatchError extends Error {
  /** Behind the batch. */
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

export class BatchReader {
  readonly #bytesMax: number;
  /** The earliest comes last. */
  readonly #aborted: FetchedPart["aborted"][number][];
  readonly #aborting = new Set<bigint>();
  #rest: Buffer;
  #open: OpenBatch | undefined;
  #nextOffset: number;

  /**
   * @param from the first batch may begin before this offset
   * @param bytesMax of one batch, once it is unpacked
   */
  constructor({ batches, aborted }: FetchedPart, from: number, bytesMax: number) {
    this.#rest = batches;
    this.#aborted = aborted.toSorted((a, b) => b.firstOffset - a.firstOffset);
    this.#nextOffset = from;
    this.#bytesMax = bytesMax;
  }

  /** The next slice goes on in a batch that is unpacked already, and opens no other. */
  get isInBatch(): boolean {
    return this.#open !== undefined;
  }

  get isDone(): boolean {
    return this.#open === undefined && this.#peek() === undefined;
  }

  /** @throws UnreadableBatchError */
  async next(): Promise<Slice> {
    const records: KafkaRecord[] = [];
    const [opensBatches, from] = [!this.isInBatch, this.#nextOffset];
    let bytes = 0;
    try {
      while (bytes < SLICE_BYTES) {
        const batch = opensBatches && !this.isInBatch ? this.#peek() : undefined;
        if (batch !== undefined) {
          await this.#enter(batch);
          bytes += WEIGHTS.batch + (this.#open?.records.buffer.length ?? 0);
        } else if (this.#open === undefined) break;
        else bytes += this.#read(this.#open, records);
      }
    } catch (error) {
      // The next slice meets it again.
      if (this.#nextOffset === from) throw error;
    }
    return { records, nextOffset: this.#nextOffset, bytes };
  }

  /** The next batch, if it is there as a whole. */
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
    // Each marker ends the transaction of its producer.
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

  /** Reads one record; returns its weight. */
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
  // Attributes, of which there are none.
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
