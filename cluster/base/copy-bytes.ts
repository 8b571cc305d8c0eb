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
