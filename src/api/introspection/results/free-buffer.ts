/**
 * Frees the whole buffer behind a view, which must not be read afterwards. If this were left to V8,
 * every few megabytes of a response would trigger a full garbage collection, which costs more than
 * producing them.
 */
export function freeBuffer({ buffer }: ArrayBufferView): void {
  (buffer as ArrayBuffer).transfer(0);
}
