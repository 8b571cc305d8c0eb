/**
 * Size of the buffer from which small arrays are allocated. One surviving array keeps the whole
 * buffer alive.
 */
const POOL_BYTES = 8 * 1024;
/** Arrays longer than this are allocated separately, not from the pool. */
export const POOLED_BYTES_MAX = POOL_BYTES / 4;

let pool = new ArrayBuffer(0);
let taken = 0;

/**
 * Returns zeroed bytes for a short-lived message. Small arrays share a pooled buffer, since
 * allocating a separate array of more than 64 bytes costs several times as much.
 */
export function allocatePooledBytes(count: number): Uint8Array {
  if (count > POOLED_BYTES_MAX) return new Uint8Array(count);
  if (taken + count > pool.byteLength) {
    pool = new ArrayBuffer(POOL_BYTES);
    taken = 0;
  }
  taken += count;
  return new Uint8Array(pool, taken - count, count);
}
