/**
 * Handles UTF-8 characters that span appends. Appends to a text stream are bytes, so an append can
 * end in the middle of a character.
 */

/** A UTF-8 character has at most this many bytes before its last byte. */
export const PARTIAL_UTF8_BYTES_MAX = 3;

export function isUtf8ContinuationByte(byte: number | undefined): boolean {
  return byte !== undefined && byte >> 6 === 0b10;
}

/**
 * Returns the trailing bytes of `parts` if they are an incomplete character, and an empty array
 * otherwise.
 */
export function trailingPartialUtf8(parts: readonly Uint8Array[]): Uint8Array {
  const ends = parts
    .slice(-PARTIAL_UTF8_BYTES_MAX)
    .map((part) => part.subarray(-PARTIAL_UTF8_BYTES_MAX));
  const end = Buffer.concat(ends);
  const start = end.findLastIndex((byte) => !isUtf8ContinuationByte(byte));
  // The number of leading 1 bits in the first byte is the length of a multi-byte character.
  const length = Math.clz32(~((end[start] ?? 0) << 24));
  return end.subarray(end.length - start < length && length <= 4 ? start : end.length);
}
