/** Compresses the payloads inside records and rows. The README has the format. */
import { setTimeout as sleep } from "node:timers/promises";
import { ByteReader, WireFormatError } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";
import {
  COMPRESSED_HEADER_BYTES,
  isCompressed,
  uncompressedLength,
  writeCompressedHeader,
} from "#base/compressed-header";
import { COMPRESSED_BYTES_MIN, findPayloads } from "./find-payloads.ts";
import { FrameCache } from "./frame-cache.ts";
import { compressFrame, createPoolCompressor, decompressFrame, frameBytesMax } from "./zstd.ts";

const MEBIBYTE = 1024 * 1024;
/** Larger values stay as they are, since they would block the event loop for more than 0.1 s. */
const COMPRESSED_BYTES_MAX = 16 * MEBIBYTE;
/** A payload has one frame for each block of this size. */
const BLOCK_BYTES = MEBIBYTE;
/** The cache holds the frames of all records that are applied and not yet in the store. */
const CACHE_BYTES = 16 * MEBIBYTE;
/** A larger result is not worth the time that every reader needs for it. */
const RATIO_MAX = 7 / 8;
/** Files and name lookups can hold all threads of the pool. */
const POOL_WAIT_MS_MAX = 1_000;
const SAMPLES = 256;
/** That many random bytes have 162 different values on average, and text has fewer than 100. */
const RANDOM_VALUES_MIN = 140;
const NOTHING = new Uint8Array(0);

let workspace: ReturnType<typeof createWorkspace> | undefined;
const seen = new Uint8Array(256);
/** `precompress` has yet to finish so many bytes, and this promise resolves when it has. */
let pendingBytes = 0;
let lastPending = Promise.resolve();

/** A process that never meets a large value allocates none of this. */
function createWorkspace() {
  return {
    cache: new FrameCache(CACHE_BYTES),
    frame: new Uint8Array(frameBytesMax(BLOCK_BYTES)),
    // `ByteWriter.finish` would return a larger buffer itself, instead of a copy.
    output: new Uint8Array(BLOCK_BYTES),
    compressInPool: createPoolCompressor(BLOCK_BYTES),
  };
}

/** Drops the cached frames, which may hold contents whose encryption key was destroyed. */
export function forgetFrames(): void {
  workspace = undefined;
}

/**
 * Returns the compressed bytes, which the caller owns, or undefined if compression does not pay.
 * @param prefix precedes the result. Remove it before you decompress.
 */
export function compress(plain: Uint8Array, prefix: Uint8Array = NOTHING): Uint8Array | undefined {
  if (!mayShrink(plain)) return undefined;
  workspace ??= createWorkspace();
  const writer = new ByteWriter(workspace.output);
  writer.writeRaw(prefix);
  writer.reserveView(COMPRESSED_HEADER_BYTES);
  let position = 0;
  for (const block of blocksOf(plain)) {
    const frame = frameOf(block, workspace);
    if (frame.length === 0) continue;
    const start = block.byteOffset - plain.byteOffset;
    writer.writeBytes(plain.subarray(position, start));
    writer.writeVarint(block.length);
    writer.writeBytes(frame);
    position = start + block.length;
  }
  if (writer.length + plain.length - position > plain.length * RATIO_MAX) return undefined;
  writer.writeBytes(plain.subarray(position));
  const result = writer.finish();
  writeCompressedHeader(result.subarray(prefix.length), plain.length);
  return result;
}

/**
 * Compresses a payload in the thread pool, so that a `compress` soon afterwards finds its frames in
 * the cache. Returns undefined if there is nothing to wait for. The promise resolves within a
 * second, also if the pool has not finished. The payload must not change afterwards.
 */
export function precompress(payload: Uint8Array): Promise<void> | undefined {
  const { length } = payload;
  if (length <= BLOCK_BYTES || pendingBytes + length > CACHE_BYTES) return undefined;
  if (!mayShrink(payload)) return undefined;
  pendingBytes += length;
  const release = (): void => {
    pendingBytes -= length;
  };
  // Payloads take turns, since the log and the store need the pool too. After a failure, `compress`
  // makes the missing frames.
  lastPending = lastPending.then(() => cacheFrames(payload)).then(release, release);
  return Promise.race([lastPending, sleep(POOL_WAIT_MS_MAX, undefined, { ref: false })]);
}

async function cacheFrames(payload: Uint8Array): Promise<void> {
  workspace ??= createWorkspace();
  const { cache, compressInPool } = workspace;
  for (const block of blocksOf(payload)) {
    const hash = cache.hashOf(block);
    if (cache.get(hash) !== undefined) continue;
    cache.add(hash, ifShrunk(await compressInPool(block), block));
  }
}

/**
 * Reverses `compress`. The caller owns the result.
 * @throws WireFormatError
 */
export function decompress(compressed: Uint8Array): Uint8Array {
  const plain = new Uint8Array(Buffer.allocUnsafeSlow(plainLengthOf(compressed)).buffer);
  workspace ??= createWorkspace();
  const { cache } = workspace;
  for (const { start, length, bytes, isFrame } of partsOf(compressed)) {
    const block = plain.subarray(start, start + length);
    if (isFrame) {
      decompressFrame(bytes, block);
      cache.add(cache.hashOf(block), bytes);
    } else block.set(bytes);
  }
  return plain;
}

/**
 * Checks a value that is passed on as it is. That needs neither new memory nor the cache.
 * @throws WireFormatError where `decompress` would
 */
export function verifyCompressed(compressed: Uint8Array): void {
  workspace ??= createWorkspace();
  for (const { length, bytes, isFrame } of partsOf(compressed)) {
    if (!isFrame) continue;
    requireIntact(length <= BLOCK_BYTES);
    decompressFrame(bytes, workspace.output.subarray(0, length));
  }
}

function plainLengthOf(compressed: Uint8Array): number {
  const length = uncompressedLength(compressed);
  requireIntact(isCompressed(compressed) && length <= COMPRESSED_BYTES_MAX);
  return length;
}

/** Yields the literals and frames of a value, each with its place in the original. */
function* partsOf(compressed: Uint8Array) {
  const end = plainLengthOf(compressed);
  const reader = new ByteReader(compressed.subarray(COMPRESSED_HEADER_BYTES));
  let start = 0;
  for (let isFrame = false; !isFrame || reader.hasMore; isFrame = !isFrame) {
    const blockLength = isFrame ? reader.readVarint() : undefined;
    const bytes = reader.readBytes();
    const length = blockLength ?? bytes.length;
    requireIntact(start + length <= end);
    yield { start, length, bytes, isFrame };
    start += length;
  }
  requireIntact(start === end);
}

/** Returns a view that is valid until the next call. It is empty if the block does not shrink. */
function frameOf(block: Uint8Array, { cache, frame: target }: NonNullable<typeof workspace>) {
  const hash = cache.hashOf(block);
  const known = cache.get(hash);
  if (known !== undefined) return known;
  const frame = ifShrunk(target.subarray(0, compressFrame(block, target)), block);
  cache.add(hash, frame);
  return frame;
}

function ifShrunk(frame: Uint8Array, block: Uint8Array): Uint8Array {
  return frame.length > block.length * RATIO_MAX ? NOTHING : frame;
}

function* blocksOf(plain: Uint8Array): Generator<Uint8Array> {
  for (const [first, end] of findPayloads(plain)) {
    for (let start = first; start < end; start += BLOCK_BYTES) {
      yield plain.subarray(start, Math.min(start + BLOCK_BYTES, end));
    }
  }
}

function mayShrink(plain: Uint8Array): boolean {
  const { length } = plain;
  return length >= COMPRESSED_BYTES_MIN && length <= COMPRESSED_BYTES_MAX && !looksRandom(plain);
}

/** Recognizes images, archives and ciphertext by a sample, so that they cost next to nothing. */
function looksRandom(bytes: Uint8Array): boolean {
  seen.fill(0);
  let [values, zeros] = [0, 0];
  for (let i = 0; i < SAMPLES; i++) {
    const byte = bytes[Math.floor((i * bytes.length) / SAMPLES)] as number;
    if (seen[byte] === 0) values++;
    seen[byte] = 1;
    if (byte === 0) zeros++;
  }
  // Encrypted contents that were compressed before are padded with zeros.
  return values >= RANDOM_VALUES_MIN && zeros < SAMPLES * (1 - RATIO_MAX);
}

function requireIntact(isIntact: boolean): void {
  if (!isIntact) throw new WireFormatError("A compressed value has a corrupt header or length");
}
