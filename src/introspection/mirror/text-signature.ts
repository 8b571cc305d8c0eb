/**
 * Signatures of texts: each run of three characters sets one of 512 bits. A text can only contain
 * another one if it has all of its bits, so a search compares a few columns of numbers, and the
 * texts of only those rows that are left.
 */

/** Columns of 32 bits. */
export const SIGNATURE_WORDS = 16;
const BITS = 9;
const LOWER = 0x20;
const ASCII_END = 0x80;
/** Their other case is anywhere, so they say nothing of the text that is found. */
const CASED = /(?![\0-\x7f])\p{Cased}/u;

/** Sets the bits of a text, whatever the case of its ASCII letters. */
export function addToSignature(words: Uint32Array, text: string): void {
  let [first, second] = [0, 0];
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    const third = code < ASCII_END ? code | LOWER : code;
    if (at >= 2) {
      const bit = Math.imul((first << 16) ^ (second << 8) ^ third, 0x9e3779b1) >>> (32 - BITS);
      words[bit >> 5] = (words[bit >> 5] as number) | (1 << (bit & 31));
    }
    first = second;
    second = third;
  }
}

/** Bits that every text has which contains all these parts, in any case. */
export function requiredBits(parts: readonly string[]): Uint32Array {
  const words = new Uint32Array(SIGNATURE_WORDS);
  for (const piece of parts.flatMap((part) => part.split(CASED))) addToSignature(words, piece);
  return words;
}
