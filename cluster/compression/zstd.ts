/**
 * Runs zstd on buffers of the caller. Node's one-shot functions allocate a context and a result for
 * each call, so this file keeps a stream for each direction and calls its native handle. That
 * handle is undocumented, and a Node without it gets the one-shot functions.
 */
import {
  constants,
  createZstdCompress,
  createZstdDecompress,
  type ZstdCompress,
  zstdCompressSync,
  zstdDecompressSync,
} from "node:zlib";
import { assert } from "#base/assert";
import { WireFormatError } from "#base/byte-reader";

type BufferRange = [bytes: Uint8Array, offset: number, length: number];

interface NativeStream extends ZstdCompress {
  readonly _handle?: {
    writeSync?(flush: number, ...ranges: [...BufferRange, ...BufferRange]): void;
  };
  /** Holds the bytes that the last call has left of its target and of its source. */
  readonly _writeState?: Uint32Array;
  /** The stream writes its next output at this position of its buffer. */
  _outOffset?: number;
}

/** Transforms one whole frame, and returns the length of the result. */
type Transform = (source: Uint8Array, target: Uint8Array) => number;

/** Exported for tests, which pass a stream without a handle. */
export function createTransform(
  open: () => NativeStream,
  oneShot: (source: Uint8Array, bytesMax: number) => Uint8Array,
): Transform {
  let stream: NativeStream | undefined;
  return (source, target) => {
    // The one-shot function below throws the error again.
    stream ??= open().on("error", () => undefined);
    const { _handle: handle, _writeState: left } = stream;
    if (handle?.writeSync !== undefined && left !== undefined) {
      handle.writeSync(constants.ZSTD_e_end, source, 0, source.length, target, 0, target.length);
      if (!stream.destroyed && left[1] === 0) return target.length - (left[0] as number);
      stream.destroy();
      stream = undefined;
    }
    const result = oneShot(source, target.length);
    target.set(result);
    return result.length;
  };
}

const OPTIONS = { params: { [constants.ZSTD_c_compressionLevel]: 1 } };

/** Writes one frame. The target must have `frameBytesMax` of the source's length. */
export const compressFrame = createTransform(
  () => createZstdCompress(OPTIONS),
  (source) => zstdCompressSync(source, OPTIONS),
);

/**
 * Returns a function that makes one frame at a time in the thread pool. Its result is a view that
 * is valid until the next call.
 */
export function createPoolCompressor(sourceBytesMax: number) {
  const chunkSize = frameBytesMax(sourceBytesMax);
  let stream: NativeStream | undefined;
  return async (source: Uint8Array): Promise<Uint8Array> => {
    const own: NativeStream =
      stream ?? createZstdCompress({ ...OPTIONS, chunkSize, flush: constants.ZSTD_e_end });
    // Only a stream that has made a whole frame is used again.
    stream = undefined;
    own._outOffset = 0;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const chunks: Uint8Array[] = [];
    const collect = (chunk: Uint8Array) => chunks.push(chunk);
    own.on("data", collect).on("error", reject);
    own.write(source, (error) => (error ? reject(error) : resolve()));
    await promise;
    assert(chunks.length === 1, "a frame fits into one chunk");
    stream = own.off("data", collect).off("error", reject);
    return chunks[0] as Uint8Array;
  };
}

export function frameBytesMax(plainBytes: number): number {
  return plainBytes + (plainBytes >> 7) + 128;
}

const createDecompressor = () =>
  createTransform(createZstdDecompress, (frame, maxOutputLength) =>
    zstdDecompressSync(frame, { maxOutputLength }),
  );
let decompressor = createDecompressor();

/** @throws WireFormatError unless the frame fills the target exactly */
export function decompressFrame(frame: Uint8Array, target: Uint8Array): void {
  let cause: unknown;
  try {
    if (decompressor(frame, target) === target.length) return;
  } catch (error) {
    cause = error;
  }
  // The context may still wait for the rest of this frame.
  decompressor = createDecompressor();
  throw new WireFormatError("A compressed value is corrupt", { cause });
}
