/**
 * An image is the tables of a partition as a stream of bytes. Replicas send images to each other,
 * and exports store them.
 *
 * It is a sequence of blocks. The first has the format and the applied index. The following blocks
 * hold rows in key order, each as length and key (without the partition), then length and value.
 * A row whose value is compressed has a block to itself. The last block has the number of rows.
 */

import { assert } from "#base/assert";
import { ByteReader, WireFormatError } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";
import { uncompressedLength } from "#base/compressed-header";
import { decode, encode } from "#base/wire-codec";
import { compress, decompress, verifyCompressed } from "#compression";
import type { KeyValueEngine, KeyValueRow, KeyValueSnapshot } from "#engine";
import { partitionRange, TABLES, tablePrefix } from "../keys.ts";
import {
  INITIAL_METADATA,
  type PartitionMetadata,
  partitionMetadataCodec,
} from "../metadata/partition-metadata.ts";
import { outboxSequenceAfterLoss } from "../metadata/replica-rollbacks.ts";
import {
  encodeImageBlock,
  IMAGE_BLOCK_KINDS,
  type ImageBlock,
  readImageBlocks,
} from "./image-blocks.ts";

const { head: HEAD, rows: ROWS, compressedRow: COMPRESSED_ROW, end: END } = IMAGE_BLOCK_KINDS;
const FORMAT = "stet-partition-1";
/** Bytes of rows after which a block ends; one row may be larger. */
const BLOCK_BYTES = 128 * 1024;
/**
 * Extra buffer space for rewriting the metadata row, whose encoding may grow with larger numbers.
 */
const MORE_BYTES = 64;
/** The length of the partition id at the start of every key, which an image leaves out. */
const PARTITION_BYTES = 2;

interface ReadBlock {
  readonly bytes: Uint8Array;
  /** Their keys start with the table. */
  readonly rows: readonly KeyValueRow[];
}

/**
 * A consistent snapshot of a partition's tables that can be sent as a stream of bytes. The caller
 * must always close it.
 */
export class PartitionImage {
  /** The applied index whose state the image holds. */
  readonly index: number;
  readonly #snapshot: KeyValueSnapshot;
  readonly #partitionId: number;
  readonly #compresses: boolean;

  /** Takes a snapshot of the tables as the engine holds them. Flush the store first. */
  static async take(engine: KeyValueEngine, partitionId: number): Promise<PartitionImage> {
    const snapshot = engine.snapshot();
    try {
      const metadata = await snapshot.get(tablePrefix(partitionId, TABLES.facts));
      const index =
        metadata === undefined ? 0 : decode(partitionMetadataCodec, metadata).appliedIndex;
      return new PartitionImage(snapshot, partitionId, index, engine.compresses === true);
    } catch (error) {
      await snapshot.release();
      throw error;
    }
  }

  private constructor(
    snapshot: KeyValueSnapshot,
    partitionId: number,
    index: number,
    compresses: boolean,
  ) {
    this.#compresses = compresses;
    this.#snapshot = snapshot;
    this.#partitionId = partitionId;
    this.index = index;
  }

  /** Yields the image's bytes in chunks of about 128 KiB. A chunk is larger if a single row is. */
  async *chunks(): AsyncGenerator<Uint8Array> {
    for await (const { bytes } of this.blocks(() => false)) yield bytes;
  }

  /**
   * Yields the image's blocks, grouped into parts. The last block is a separate part.
   * @param startsPart called for each row in order, with a key that starts with the table
   */
  async *blocks(
    startsPart: (key: Uint8Array, rowBytes: number) => boolean,
  ): AsyncGenerator<{ readonly bytes: Uint8Array; readonly endsPart: boolean }> {
    const writer = new ByteWriter(2 * BLOCK_BYTES);
    yield { bytes: headOf(this.index), endsPart: false };
    let rowCount = 0;
    let kind: number = ROWS;
    const options = { keepsCompressed: this.#compresses };
    for await (const stored of this.#snapshot.iterate(partitionRange(this.#partitionId), options)) {
      const key = stored.key.subarray(PARTITION_BYTES);
      const length = stored.isCompressed ? uncompressedLength(stored.value) : stored.value.length;
      const endsPart = startsPart(key, key.length + length) && rowCount > 0;
      // The metadata is never compressed, since `imageAfterLoss` rewrites it.
      const compressed = this.#compresses && rowCount > 0 ? compressedValueOf(stored) : undefined;
      if (endsPart || writer.length >= BLOCK_BYTES || compressed !== undefined || kind !== ROWS) {
        yield { bytes: encodeImageBlock(kind, writer.written), endsPart };
        writer.cutTo(0);
      }
      kind = compressed === undefined ? ROWS : COMPRESSED_ROW;
      writer.writeBytes(key);
      writer.writeBytes(compressed ?? plainValueOf(stored));
      rowCount++;
    }
    if (writer.length > 0) yield { bytes: encodeImageBlock(kind, writer.finish()), endsPart: true };
    writer.writeVarint(rowCount);
    yield { bytes: encodeImageBlock(END, writer.finish()), endsPart: true };
  }

  close(): Promise<void> {
    return this.#snapshot.release();
  }
}

function compressedValueOf({ value, isCompressed }: KeyValueRow): Uint8Array | undefined {
  return isCompressed ? value : compress(value);
}

export function plainValueOf({ value, isCompressed }: KeyValueRow): Uint8Array {
  return isCompressed ? decompress(value) : value;
}

/**
 * Verifies an image and passes it on as it arrives, holding only one block and one chunk.
 * @throws WireFormatError like `readImageRows`, before the damaged block is passed on
 */
export async function* verifyImage(
  chunks: AsyncIterable<Uint8Array>,
  index: number,
): AsyncGenerator<Uint8Array> {
  for await (const { bytes } of readImageRows(readImageBlocks(chunks), index)) yield bytes;
}

/**
 * Reads a whole image, and counts its rows.
 * @throws WireFormatError like `readImageRows`
 */
export async function countImageRows(
  chunks: AsyncIterable<Uint8Array>,
  index: number,
): Promise<number> {
  let count = 0;
  for await (const { rows } of readImageRows(readImageBlocks(chunks), index)) count += rows.length;
  return count;
}

/**
 * Reads the rows of an image while it arrives; holds one block and one chunk. Compressed values
 * are checked, and stay compressed.
 *
 * @throws WireFormatError when the image is damaged, ends early, or is of another index
 */
export async function* readImageRows(
  blocks: AsyncIterable<ImageBlock>,
  index: number,
): AsyncGenerator<ReadBlock> {
  let rowCount = 0;
  let last = 0;
  for await (const { kind, body, bytes } of blocks) {
    const reader = new ByteReader(body);
    if ((last === 0) !== (kind === HEAD) || last === END) {
      throw new WireFormatError("The blocks of a partition image are out of order");
    }
    const rows: KeyValueRow[] = [];
    if (kind === HEAD) {
      checkHead(reader, index);
    } else if (kind === ROWS) {
      while (reader.position < body.length) {
        rows.push({ key: reader.readBytes(), value: reader.readBytes() });
      }
    } else if (kind === COMPRESSED_ROW) {
      const [key, value] = [reader.readBytes(), reader.readBytes()];
      verifyCompressed(value);
      rows.push({ key, value, isCompressed: true });
    } else if (kind !== END || reader.readVarint() !== rowCount) {
      throw new WireFormatError("A partition image has lost rows");
    }
    rowCount += rows.length;
    last = kind;
    yield { bytes, rows };
  }
  if (last !== END) throw new WireFormatError("A partition image ends early");
}

/**
 * Rewrites an image for a partition that restarts from it after data loss. The outbox sequence
 * jumps ahead, since it is unknown which messages were sent after the image; see
 * `outboxSequenceAfterLoss`.
 * @param timeMs the current time, or the latest time at which any partition of the recovered
 *   cluster was active
 * @throws WireFormatError if the image is damaged
 */
export async function* imageAfterLoss(
  chunks: AsyncIterable<Uint8Array>,
  timeMs: number,
): AsyncGenerator<Uint8Array> {
  let isFirst = true;
  for await (const { kind, body } of readImageBlocks(chunks)) {
    yield encodeImageBlock(kind, kind === ROWS && isFirst ? rowsAfterLoss(body, timeMs) : body);
    isFirst &&= kind !== ROWS;
  }
}

/** Yields an empty image for a partition that has lost all its data. */
export async function* emptyImageAfterLoss(
  index: number,
  timeMs: number,
): AsyncGenerator<Uint8Array> {
  yield headOf(index);
  const outboxSequence = outboxSequenceAfterLoss(0, timeMs);
  const writer = new ByteWriter();
  writeMetadata(writer, { ...INITIAL_METADATA, appliedIndex: index, outboxSequence });
  yield encodeImageBlock(ROWS, writer.finish());
  writer.writeVarint(1);
  yield encodeImageBlock(END, writer.finish());
}

/**
 * Advances the outbox sequence number in an image's metadata row after data loss. That row is the
 * first of `rows`, since its table has the lowest number.
 */
function rowsAfterLoss(rows: Uint8Array, timeMs: number): Uint8Array {
  const reader = new ByteReader(rows);
  const [table] = reader.readBytes();
  assert(table === TABLES.facts, "an image begins with the facts of its partition");
  const metadata = decode(partitionMetadataCodec, reader.readBytes());
  const writer = new ByteWriter(rows.length + MORE_BYTES);
  const outboxSequence = outboxSequenceAfterLoss(metadata.outboxSequence, timeMs);
  writeMetadata(writer, { ...metadata, outboxSequence });
  writer.writeRaw(rows.subarray(reader.position));
  return writer.finish();
}

function writeMetadata(writer: ByteWriter, metadata: PartitionMetadata): void {
  writer.writeBytes(Uint8Array.of(TABLES.facts));
  writer.writeBytes(encode(partitionMetadataCodec, metadata));
}

function headOf(index: number): Uint8Array {
  const writer = new ByteWriter();
  writer.writeString(FORMAT);
  writer.writeVarint(index);
  return encodeImageBlock(HEAD, writer.finish());
}

function checkHead(reader: ByteReader, expected: number): void {
  if (reader.readString() !== FORMAT) {
    throw new WireFormatError("The bytes are not a partition image of this format");
  }
  const index = reader.readVarint();
  if (index === expected) return;
  throw new WireFormatError(`A partition image is of index ${index}, not of ${expected}`);
}
