const CROCKFORD = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
/**
 * Scratch space for the character codes. Appending to a string would allocate for each character.
 */
const codes = new Array<number>(26).fill(0);

/** Bytes of randomness in a ULID. */
export const ULID_RANDOM_BYTES = 10;

/**
 * Builds the 16 bytes of a ULID.
 *
 * @param timeMs milliseconds since the Unix epoch
 * @param random ten random bytes; copied
 * @param bytes  receives the result
 */
export function ulidFromParts(
  timeMs: number,
  random: Uint8Array,
  bytes = new Uint8Array(16),
): Uint8Array {
  let rest = timeMs;
  for (let i = 5; i >= 0; i--) {
    bytes[i] = rest & 0xff;
    rest = Math.floor(rest / 256);
  }
  for (let i = 0; i < ULID_RANDOM_BYTES; i++) bytes[6 + i] = random[i] as number;
  return bytes;
}

/** Formats a ULID as its usual 26 characters. */
export function formatUlid(bytes: Uint8Array): string {
  let length = 0;
  // 26 characters hold 130 bits, but a ULID has 128, so start with two zero bits of padding.
  let bits = 0;
  let bitCount = 2;
  for (let i = 0; i < 16; i++) {
    bits = (bits << 8) | (bytes[i] as number);
    bitCount += 8;
    while (bitCount >= 5) {
      bitCount -= 5;
      codes[length++] = CROCKFORD.charCodeAt((bits >>> bitCount) & 31);
    }
    bits &= (1 << bitCount) - 1;
  }
  return String.fromCharCode(...codes);
}
