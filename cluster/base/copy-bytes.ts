/**
 * V8 keeps typed arrays up to this size on its heap. The first view of such an array moves it off
 * the heap, which costs much more than a copy.
 */
export const ON_HEAP_BYTES_MAX = 64;

/** Copies a range of bytes, even if the source is a Buffer, whose `slice` would return a view. */
export function copyBytes(source: Uint8Array, start: number, end: number): Uint8Array {
  const copy = new Uint8Array(end - start);
  if (copy.length > ON_HEAP_BYTES_MAX) copy.set(source.subarray(start, end));
  else for (let i = 0; i < copy.length; i++) copy[i] = source[start + i] as number;
  return copy;
}

/**
 * Returns bytes that may be kept for long. A small view, such as one of a network packet, is
 * copied, since it would keep its whole buffer alive.
 */
export function compactBytes(bytes: Uint8Array): Uint8Array {
  const { length } = bytes;
  const isCompact = length > ON_HEAP_BYTES_MAX && bytes.buffer.byteLength < 2 * length;
  return isCompact ? bytes : copyBytes(bytes, 0, length);
}
