/** Decompresses the records of one batch, up to a size limit. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { promisify } from "node:util";
import { gunzip, gunzipSync, zstdDecompress, zstdDecompressSync } from "node:zlib";
import { compressionsAlgorithms, Reader } from "@platformatic/kafka";

/** Up to this size, decompressing inline is faster than handing the work to another thread. */
const SMALL_BYTES = 256 * 1024;
/** Java clients write snappy in chunks, after this magic and two version numbers. */
const SNAPPY_CHUNKS = { magic: Buffer.from("\x82SNAPPY\0", "latin1"), headerBytes: 16 };
const LZ4 = { hasBlockSums: 0x10, hasSize: 0x08, hasDictionary: 0x01, end: Buffer.alloc(4) };
/** LZ4 frame headers without options, including their checksum, keyed by block size code. */
const LZ4_HEADS = new Map(
  ["4082", "50fb", "6051", "7073"].map((rest, at) => [
    4 + at,
    Buffer.from(`04224d1860${rest}`, "hex"),
  ]),
);
/**
 * Decompression yields to the event loop every `bytes` bytes. Each block counts as its size plus
 * `blockBytes`.
 */
const TURN = { bytes: 1024 * 1024, blockBytes: 4_096 };

/** Resolves with undefined if the result would exceed `bytesMax`. */
type Decompress = (packed: Buffer, bytesMax: number) => Promise<Buffer | undefined>;
type ZlibCall<Result> = (packed: Buffer, options: { maxOutputLength: number }) => Result;

/** The decompressors, indexed by the codec number in a batch's attributes. */
export const DECOMPRESSORS: readonly Decompress[] = [
  async (packed) => packed,
  withZlib(gunzipSync, promisify(gunzip)),
  (packed, bytesMax) => collect(snappyBlocks(packed, bytesMax), bytesMax),
  (packed, bytesMax) => collect(lz4Blocks(packed), bytesMax),
  withZlib(zstdDecompressSync, promisify(zstdDecompress)),
];

function withZlib(here: ZlibCall<Buffer>, inThread: ZlibCall<Promise<Buffer>>): Decompress {
  return async (packed, bytesMax) => {
    const upTo = async (unpack: ZlibCall<Buffer | Promise<Buffer>>, maxOutputLength: number) => {
      try {
        return await unpack(packed, { maxOutputLength });
      } catch (error) {
        if ((error as { code?: string }).code === "ERR_BUFFER_TOO_LARGE") return undefined;
        throw error;
      }
    };
    const isSmall = packed.length < SMALL_BYTES;
    const small = isSmall ? await upTo(here, Math.min(SMALL_BYTES, bytesMax)) : undefined;
    return small ?? upTo(inThread, bytesMax);
  };
}

/**
 * Concatenates decompressed blocks. Snappy and LZ4 run on the event loop, so this yields between
 * blocks.
 */
async function collect(blocks: Iterable<Buffer | undefined>, bytesMax: number) {
  const all: Buffer[] = [];
  let [bytes, busyBytes] = [0, 0];
  for (const block of blocks) {
    bytes += block?.length ?? 0;
    if (block === undefined || bytes > bytesMax) return undefined;
    all.push(block);
    busyBytes += TURN.blockBytes + block.length;
    if (busyBytes < TURN.bytes) continue;
    busyBytes = 0;
    await nextTurn();
  }
  return all.length === 1 ? all[0] : Buffer.concat(all);
}

/** Decompresses snappy blocks. Yields undefined for a block whose declared size is too large. */
function* snappyBlocks(packed: Buffer, bytesMax: number): Generator<Buffer | undefined> {
  const unpack = (block: Buffer) => {
    const bytes = Reader.from(block).readUnsignedVarInt() >>> 0;
    return bytes > bytesMax ? undefined : compressionsAlgorithms.snappy.decompressSync(block);
  };
  const { magic, headerBytes } = SNAPPY_CHUNKS;
  const isChunked = packed.subarray(0, magic.length).equals(magic);
  if (!isChunked) yield unpack(packed);
  for (let at = headerBytes; isChunked && at < packed.length;) {
    const end = at + 4 + packed.readUInt32BE(at);
    yield unpack(packed.subarray(at + 4, end));
    at = end;
  }
}

/**
 * Decompresses LZ4 blocks. The library accepts only whole frames, and Kafka's blocks are
 * independent, so each block is wrapped in its own frame.
 */
function* lz4Blocks(packed: Buffer): Generator<Buffer> {
  const ifSet = (flag: number, bytes: number) => (packed.readUInt8(4) & flag ? bytes : 0);
  const head = LZ4_HEADS.get(packed.readUInt8(5) >> 4);
  if (head === undefined) throw new Error("The frame has no valid block size");
  let at = head.length + ifSet(LZ4.hasSize, 8) + ifSet(LZ4.hasDictionary, 4);
  while (packed.readInt32LE(at) !== 0) {
    // The highest bit marks an uncompressed block.
    const end = at + 4 + (packed.readInt32LE(at) & 0x7fff_ffff);
    const frame = Buffer.concat([head, packed.subarray(at, end), LZ4.end]);
    yield compressionsAlgorithms.lz4.decompressSync(frame);
    at = end + ifSet(LZ4.hasBlockSums, 4);
  }
}
