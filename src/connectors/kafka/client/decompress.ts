/** Unpacks the records of one batch, and gives up at a size. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { promisify } from "node:util";
import { gunzip, gunzipSync, zstdDecompress, zstdDecompressSync } from "node:zlib";
import { compressionsAlgorithms, Reader } from "@platformatic/kafka";

/** So little is unpacked faster than another thread can be asked. */
const SMALL_BYTES = 256 * 1024;
/** Java's clients write snappy in chunks, behind this and two version numbers. */
const SNAPPY_CHUNKS = { magic: Buffer.from("\x82SNAPPY\0", "latin1"), headerBytes: 16 };
const LZ4 = { hasBlockSums: 0x10, hasSize: 0x08, hasDictionary: 0x01, end: Buffer.alloc(4) };
/** Heads of frames without any option, by the code of their block size, each with its checksum. */
const LZ4_HEADS = new Map(
  ["4082", "50fb", "6051", "7073"].map((rest, at) => [
    4 + at,
    Buffer.from(`04224d1860${rest}`, "hex"),
  ]),
);
/** Between two turns of the event loop. */
const TURN = { bytes: 1024 * 1024, blockBytes: 4_096 };

/** Resolves with undefined if the result would be larger. */
type Decompress = (packed: Buffer, bytesMax: number) => Promise<Buffer | undefined>;
type ZlibCall<Result> = (packed: Buffer, options: { maxOutputLength: number }) => Result;

/** By the number in the attributes of a batch. */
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

/** These codecs run on the event loop, so it gets its turn between their blocks. */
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

/** Undefined for a block that says that it is too large. */
function* snappyBlocks(packed: Buffer, bytesMax: number): Generator<Buffer | undefined> {
  const unpack = (block: Buffer) => {
    const bytes = Reader.from(block).readUnsignedVarInt() >>> 0;
    return bytes > bytesMax ? undefined : compressionsAlgorithms.snappy.decompressSync(block);
  };
  const { magic, headerBytes } = SNAPPY_CHUNKS;
  const isChunked = packed.subarray(0, magic.length).equals(magic);
  if (!isChunked) yield unpack(packed);
  for (let at = headerBytes; isChunked && at < packed.length; ) {
    const end = at + 4 + packed.readUInt32BE(at);
    yield unpack(packed.subarray(at + 4, end));
    at = end;
  }
}

/** The library takes only whole frames. In Kafka no block depends on another, so each gets one. */
function* lz4Blocks(packed: Buffer): Generator<Buffer> {
  const ifSet = (flag: number, bytes: number) => (packed.readUInt8(4) & flag ? bytes : 0);
  const head = LZ4_HEADS.get(packed.readUInt8(5) >> 4);
  if (head === undefined) throw new Error("The frame has no valid block size");
  let at = head.length + ifSet(LZ4.hasSize, 8) + ifSet(LZ4.hasDictionary, 4);
  while (packed.readInt32LE(at) !== 0) {
    // The highest bit marks a block that is stored as it is.
    const end = at + 4 + (packed.readInt32LE(at) & 0x7fff_ffff);
    const frame = Buffer.concat([head, packed.subarray(at, end), LZ4.end]);
    yield compressionsAlgorithms.lz4.decompressSync(frame);
    at = end + ifSet(LZ4.hasBlockSums, 4);
  }
}
