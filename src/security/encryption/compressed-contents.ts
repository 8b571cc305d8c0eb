/**
 * Large contents are compressed before they are encrypted, since ciphertext does not compress. The
 * result is then padded with zeros to the size that it would have had anyway. So all limits count
 * the original size, while the log and the store compress the zeros away.
 */
import { ENCRYPTED_BYTES_MIN } from "#core/model/index";

/** The padding ends with the length of what precedes it. */
const LENGTH_BYTES = 4;

export function addPadding(encrypted: Uint8Array, plainLength: number): Uint8Array {
  const padded = new Uint8Array(ENCRYPTED_BYTES_MIN + plainLength);
  padded.set(encrypted);
  new DataView(padded.buffer).setUint32(padded.length - LENGTH_BYTES, encrypted.length);
  return padded;
}

/** Returns the encrypted value, or undefined if the bytes have no valid padding. */
export function removePadding(padded: Uint8Array): Uint8Array | undefined {
  const end = padded.length - LENGTH_BYTES;
  const length = new DataView(padded.buffer, padded.byteOffset).getUint32(end);
  return length >= ENCRYPTED_BYTES_MIN && length <= end ? padded.subarray(0, length) : undefined;
}
