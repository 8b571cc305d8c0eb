const SLAB_BYTES = 64 * 1024;
const ONES = 0x01010101;
const HIGH_BITS = 0x80808080 | 0;
const SPACE = 0x20;
const BACKSLASH = 0x5c;
const UPPER_A = 0x41;
const UPPER_Z = 0x5a;

/** Shared memory for the results of `tryLowerCaseAscii`. Each result starts at a word boundary. */
const slab = { bytes: new Uint8Array(0), words: new Int32Array(0), usedWords: 0 };

/**
 * Returns a copy of an ASCII text in lower case, or undefined if it has other bytes, control
 * characters or a backslash. It works on four bytes at a time.
 */
export function tryLowerCaseAscii(text: Uint8Array): Uint8Array | undefined {
  const wordCount = (text.length >> 2) + 1;
  if (slab.usedWords + wordCount > slab.words.length) {
    slab.bytes = new Uint8Array(Math.max(SLAB_BYTES, 4 * wordCount));
    slab.words = new Int32Array(slab.bytes.buffer);
    slab.usedWords = 0;
  }
  const { bytes, words, usedWords: start } = slab;
  const end = start + wordCount;
  words[end - 1] = SPACE * ONES;
  bytes.set(text, 4 * start);
  for (let at = start; at < end; at++) {
    const word = words[at] as number;
    const unusual = word | ~atLeast(word, SPACE) | within(word, BACKSLASH, BACKSLASH);
    if ((unusual & HIGH_BITS) !== 0) return undefined;
    // Set the bit 0x20 in upper-case letters. `within` marks them with the bit 0x80, so shift that
    // right by two.
    words[at] = word | (within(word, UPPER_A, UPPER_Z) >>> 2);
  }
  slab.usedWords = end;
  return bytes.subarray(4 * start, 4 * start + text.length);
}

/** Sets the high bit for each of four ASCII codes that is at least `code`. */
function atLeast(word: number, code: number): number {
  return (word + Math.imul(0x80 - code, ONES)) & HIGH_BITS;
}

function within(word: number, first: number, last: number): number {
  return atLeast(word, first) & ~atLeast(word, last + 1);
}
