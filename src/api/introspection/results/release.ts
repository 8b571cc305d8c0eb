/**
 * Frees the whole buffer behind a view, which nothing may read afterwards. Left to V8, every few
 * megabytes of an answer start a full garbage collection, which costs more than making them.
 */
export function release({ buffer }: ArrayBufferView): void {
  (buffer as ArrayBuffer).transfer(0);
}
