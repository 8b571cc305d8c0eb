/** The blocks of an image: kind (1 byte), length and CRC-32 of the body (4 bytes each), body. */
import { crc32 } from "node:zlib";
import { WireFormatError } from "#base/byte-reader";

/** Kinds of blocks; numbers are never reused. */
export const IMAGE_BLOCK_KINDS = {
  head: 1,
  rows: 2,
  end: 3,
  /**
   * A block that announces a base image, followed by log records to replay on it. Its body is the
   * base image's log index.
   */
  base: 4,
  /** A block of log records. */
  records: 5,
  /** A block of one row, whose value is compressed. It needs the format for `compression`. */
  compressedRow: 6,
} as const;

const BLOCK_HEAD_BYTES = 9;

export interface ImageBlock {
  readonly kind: number;
  readonly body: Uint8Array;
  /** The whole encoded block, including its header. */
  readonly bytes: Uint8Array;
}

/** Reassembles blocks from chunks, whose boundaries may be anywhere. */
export async function* readImageBlocks(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<ImageBlock> {
  let parts: Uint8Array[] = [];
  let length = 0;
  let needed = BLOCK_HEAD_BYTES;
  for await (const chunk of chunks) {
    parts.push(chunk);
    length += chunk.length;
    while (length >= needed) {
      const joined = parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts);
      const end = BLOCK_HEAD_BYTES + new DataView(joined.buffer, joined.byteOffset).getUint32(1);
      if (length >= end) yield readBlock(joined.subarray(0, end));
      const isWhole = length >= end;
      length = isWhole ? length - end : length;
      // If nothing is left over, the next chunk need not be copied.
      parts = length === 0 ? [] : [isWhole ? joined.subarray(end) : joined];
      needed = isWhole ? BLOCK_HEAD_BYTES : end;
    }
  }
  if (length > 0) throw new WireFormatError("A partition image ends within a block");
}

function readBlock(block: Uint8Array): ImageBlock {
  const body = block.subarray(BLOCK_HEAD_BYTES);
  const view = new DataView(block.buffer, block.byteOffset);
  if (view.getUint32(5) !== crc32(body)) throw new WireFormatError("A partition image is damaged");
  return { kind: view.getUint8(0), body, bytes: block };
}

export function encodeImageBlock(kind: number, body: Uint8Array): Uint8Array {
  const block = new Uint8Array(BLOCK_HEAD_BYTES + body.length);
  const view = new DataView(block.buffer);
  view.setUint8(0, kind);
  view.setUint32(1, body.length);
  view.setUint32(5, crc32(body));
  block.set(body, BLOCK_HEAD_BYTES);
  return block;
}
