/**
 * Size of the blocks into which small chunks are copied. A chunk of this size or more is not
 * copied.
 */
const BLOCK_BYTES = 16 * 1024;

/**
 * Collects chunks of bytes and returns them as one array.
 *
 * It keeps references to large chunks. Small chunks after the first are copied into blocks, because
 * an object for each would cost many times its bytes. Memory use thus stays within twice the bytes
 * added plus one block, however small the chunks are.
 */
export class ByteGatherer {
  #parts: Uint8Array[] = [];
  /** The block that small chunks are being copied into. It is not in `#parts` yet. */
  #block: Uint8Array | undefined;
  #blockLength = 0;
  #byteCount = 0;

  get byteCount(): number {
    return this.#byteCount;
  }

  /** Adds a chunk, which must not change until the bytes are taken. */
  add(chunk: Uint8Array): void {
    const isFirst = this.#byteCount === 0;
    this.#byteCount += chunk.length;
    if (isFirst) {
      this.#parts = [chunk];
      return;
    }
    if (chunk.length >= BLOCK_BYTES) {
      this.#endBlock();
      this.#parts.push(chunk);
      return;
    }
    if (this.#blockLength + chunk.length > BLOCK_BYTES) this.#endBlock();
    this.#block ??= new Uint8Array(BLOCK_BYTES);
    this.#block.set(chunk, this.#blockLength);
    this.#blockLength += chunk.length;
  }

  /**
   * Returns all bytes in order, and resets the gatherer. A single chunk is returned without a copy.
   */
  take(): Uint8Array {
    this.#endBlock();
    const parts = this.#parts;
    const only = parts.length === 1 ? parts[0] : undefined;
    const bytes = only ?? new Uint8Array(this.#byteCount);
    if (only === undefined) {
      let position = 0;
      for (const part of parts) {
        bytes.set(part, position);
        position += part.length;
      }
    }
    this.clear();
    return bytes;
  }

  /** Like `take`, but returns the bytes in pieces, which saves the copy. */
  takeParts(): readonly Uint8Array[] {
    this.#endBlock();
    const parts = this.#parts;
    this.clear();
    return parts;
  }

  clear(): void {
    this.#parts = [];
    this.#block = undefined;
    this.#blockLength = 0;
    this.#byteCount = 0;
  }

  #endBlock(): void {
    if (this.#block === undefined) return;
    this.#parts.push(this.#block.subarray(0, this.#blockLength));
    this.#block = undefined;
    this.#blockLength = 0;
  }
}
