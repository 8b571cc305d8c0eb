/** Appends to a text stream are bytes, so one can end in the middle of a character of UTF-8. */

/** A character has at most so many bytes before its last. */
export const UNFINISHED_BYTES_MAX = 3;

export function continuesCharacter(byte: number | undefined): boolean {
  return byte !== undefined && byte >> 6 === 0b10;
}

/** The last bytes of the parts if they begin a character and do not finish it, or else none. */
export function unfinishedCharacter(parts: readonly Uint8Array[]): Uint8Array {
  const ends = parts
    .slice(-UNFINISHED_BYTES_MAX)
    .map((part) => part.subarray(-UNFINISHED_BYTES_MAX));
  const end = Buffer.concat(ends);
  const start = end.findLastIndex((byte) => !continuesCharacter(byte));
  // The first byte of a character begins with as many ones as the character has bytes.
  const length = Math.clz32(~((end[start] ?? 0) << 24));
  return end.subarray(end.length - start < length && length <= 4 ? start : end.length);
}
