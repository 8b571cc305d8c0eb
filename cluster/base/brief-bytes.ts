/** One array that outlives its neighbours keeps this much memory. */
const POOL_BYTES = 8 * 1024;
/** Longer arrays get memory of their own. */
export const BRIEF_BYTES_MAX = POOL_BYTES / 4;

let pool = new ArrayBuffer(0);
let taken = 0;

/**
 * Returns zeroed bytes for a message that is sent and dropped soon. Small ones share their memory,
 * since an array of more than 64 bytes with its own memory costs several times as much to make.
 */
export function briefBytes(count: number): Uint8Array {
  if (count > BRIEF_BYTES_MAX) return new Uint8Array(count);
  if (taken + count > pool.byteLength) {
    pool = new ArrayBuffer(POOL_BYTES);
    taken = 0;
  }
  taken += count;
  return new Uint8Array(pool, taken - count, count);
}
