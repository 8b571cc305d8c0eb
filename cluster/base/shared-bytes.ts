/** Size of the chunk from which small arrays are allocated. */
const CHUNK_BYTES = 64 * 1024;
/** Arrays longer than this are allocated separately. */
const SHARED_BYTES_MAX = 1024;

let chunk = new ArrayBuffer(CHUNK_BYTES);
let used = 0;

/**
 * Allocates a zeroed array in a chunk that other arrays share. That is cheaper to create, and to
 * pass to native code, than a separate array. Use it for short-lived data: keeping one array
 * retains up to 64 KiB.
 */
export function allocateFromSharedChunk(length: number): Uint8Array {
  if (length > SHARED_BYTES_MAX) return new Uint8Array(length);
  if (used + length > CHUNK_BYTES) {
    chunk = new ArrayBuffer(CHUNK_BYTES);
    used = 0;
  }
  const bytes = new Uint8Array(chunk, used, length);
  used += length;
  return bytes;
}
