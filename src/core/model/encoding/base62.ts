/**
 * Fixed-width base62 of little-endian integers, as textual resource ids use it. Works on 16-bit
 * limbs, so that every step fits a small integer.
 */
const ALPHABET = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
const CODES = Array.from(ALPHABET, (character) => character.charCodeAt(0));
const NOT_A_DIGIT = 255;
const DIGITS = new Uint8Array(128).fill(NOT_A_DIGIT);
for (const [digit, code] of CODES.entries()) DIGITS[code] = digit;

/**
 * The base for two base62 digits. The conversion handles two digits in each pass over the number's
 * 16-bit limbs.
 */
const PAIR = 62 * 62;

/** Scratch space for the number being converted, least significant limb first. */
const limbs = new Uint16Array(8);

/**
 * The destination of a base62 number: an array of character codes, and the index at which the
 * digits start.
 */
export interface Base62Field {
  /** The size of the number in bytes: 8 gives 11 digits, and 16 gives 22. */
  readonly byteCount: 8 | 16;
  readonly start: number;
  readonly codes: number[];
}

const SHORT: Base62Field = { byteCount: 8, start: 0, codes: new Array<number>(11).fill(0) };
const LONG: Base62Field = { byteCount: 16, start: 0, codes: new Array<number>(22).fill(0) };

/** Formats the bytes from `offset` on, read as a little-endian integer, as 11 or 22 digits. */
export function encodeBase62(bytes: Uint8Array, offset: number, byteCount: 8 | 16): string {
  const field = byteCount === 8 ? SHORT : LONG;
  writeBase62(bytes, offset, field);
  return String.fromCharCode(...field.codes);
}

/** Writes the digits that `encodeBase62` would return into the character codes of a field. */
export function writeBase62(bytes: Uint8Array, offset: number, field: Base62Field): void {
  const { byteCount, start, codes } = field;
  let used = byteCount >> 1;
  for (let i = 0; i < used; i++) {
    limbs[i] = (bytes[offset + 2 * i] as number) | ((bytes[offset + 2 * i + 1] as number) << 8);
  }
  for (let position = byteCount === 8 ? 10 : 21; position >= 0; position -= 2) {
    let pair = 0;
    for (let i = used - 1; i >= 0; i--) {
      const value = (pair << 16) | (limbs[i] as number);
      const quotient = (value / PAIR) | 0;
      limbs[i] = quotient;
      pair = value - quotient * PAIR;
    }
    if (used > 0 && limbs[used - 1] === 0) used--;
    codes[start + position] = CODES[pair % 62] as number;
    if (position > 0) codes[start + position - 1] = CODES[(pair / 62) | 0] as number;
  }
}

/**
 * Reads the digits at `text[start…]` into `target` at `offset`, least significant byte first.
 *
 * @returns false if a character is not a digit or the value does not fit
 */
export function decodeBase62(
  text: string,
  start: number,
  output: { readonly target: Uint8Array; readonly offset: number; readonly byteCount: 8 | 16 },
): boolean {
  const { target, offset, byteCount } = output;
  const width = byteCount === 8 ? 11 : 22;
  let used = 0;
  // With an odd width, the first pair has one digit.
  for (let position = 1 - (width & 1); position < width; position += 2) {
    const high = position === 0 ? 0 : digitAt(text, start + position - 1);
    const low = digitAt(text, start + position);
    if (high === NOT_A_DIGIT || low === NOT_A_DIGIT) return false;
    let carry = high * 62 + low;
    for (let i = 0; i < used; i++) {
      const value = (limbs[i] as number) * PAIR + carry;
      limbs[i] = value;
      carry = value >> 16;
    }
    if (carry === 0) continue;
    if (2 * used === byteCount) return false;
    limbs[used++] = carry;
  }
  for (let i = 0; 2 * i < byteCount; i++) {
    const limb = i < used ? (limbs[i] as number) : 0;
    target[offset + 2 * i] = limb;
    target[offset + 2 * i + 1] = limb >> 8;
  }
  return true;
}

function digitAt(text: string, index: number): number {
  return DIGITS[text.charCodeAt(index)] ?? NOT_A_DIGIT;
}

/**
 * Returns the low 32 bits of the 11-digit base62 number at `start`. In an invocation id, these are
 * bytes 0 to 3 of the partition key. It does not validate the digits.
 */
export function lowWordOfBase62(text: string, start: number): number {
  let value = 0;
  for (let i = start; i < start + 11; i++) {
    value = (Math.imul(value, 62) + (DIGITS[text.charCodeAt(i)] as number)) | 0;
  }
  return value >>> 0;
}
