/**
 * The header of bytes that `cluster/compression` has compressed: a mark, and the number of bytes
 * that were saved. Limits read it, since they count uncompressed bytes.
 */

/** No encoded record begins with these bytes, since a zero would be its length. */
const MARK = [0x00, 0x5a, 0x73, 0xf7] as const;
export const COMPRESSED_HEADER_BYTES = MARK.length + 4;

export function isCompressed(bytes: Uint8Array): boolean {
  if (bytes[0] !== MARK[0] || bytes.length < COMPRESSED_HEADER_BYTES) return false;
  return bytes[1] === MARK[1] && bytes[2] === MARK[2] && bytes[3] === MARK[3];
}

/** Returns the length after decompression. The lengths of a split value's parts add up to it. */
export function uncompressedLength(bytes: Uint8Array): number {
  if (!isCompressed(bytes)) return bytes.length;
  return bytes.length + new DataView(bytes.buffer, bytes.byteOffset).getUint32(MARK.length);
}

/**
 * Returns the uncompressed lengths of consecutive log entries. Only the first part of a split
 * proposal has a header, and the others may begin with any bytes of a user.
 */
export class EntryLengths {
  #isContinued = false;

  next({ type, data }: { readonly type: string; readonly data: Uint8Array }): number {
    const length = this.#isContinued ? data.length : uncompressedLength(data);
    this.#isContinued = type === "part";
    return length;
  }
}

/** Fills in the first bytes of `compressed`. */
export function writeCompressedHeader(compressed: Uint8Array, plainLength: number): void {
  compressed.set(MARK);
  const view = new DataView(compressed.buffer, compressed.byteOffset);
  view.setUint32(MARK.length, plainLength - compressed.length);
}
