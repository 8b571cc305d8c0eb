import { JOINED_LENGTH_MAX } from "./text-buffer.ts";

/** Converts ASCII texts to lower case, without making strings of them. */
export class AsciiLowerCaser {
  readonly #scratch = new Int32Array((JOINED_LENGTH_MAX >> 2) + 1);
  readonly #scratchBytes = new Uint8Array(this.#scratch.buffer);

  /**
   * Returns a copy of a text in lower case, or undefined if it has bytes beyond ASCII, control
   * characters or a backslash. The next call overwrites a result that is short enough for
   * `TextBuffer` to copy it at once.
   */
  convert(text: Uint8Array): Uint8Array | undefined {
    const wordCount = (text.length >> 2) + 1;
    const isShort = text.length <= JOINED_LENGTH_MAX;
    const words = isShort ? this.#scratch : new Int32Array(wordCount);
    const bytes = isShort ? this.#scratchBytes : new Uint8Array(words.buffer);
    // Spaces fill the last word.
    words[wordCount - 1] = 0x20202020;
    bytes.set(text);
    return lowerWords(words, wordCount) ? bytes.subarray(0, text.length) : undefined;
  }
}

/**
 * Converts four characters at a time, and returns false at an unusual one. Adding `0x80 - code` to
 * an ASCII byte sets its high bit if the byte is at least `code`.
 */
function lowerWords(words: Int32Array, count: number): boolean {
  for (let at = 0; at < count; at++) {
    const word = words[at] as number;
    const isControl = ~(word + 0x60606060);
    const isBackslash = (word + 0x24242424) & ~(word + 0x23232323);
    if (((word | isControl | isBackslash) & 0x80808080) !== 0) return false;
    const isUpper = (word + 0x3f3f3f3f) & ~(word + 0x25252525) & 0x80808080;
    // A lower-case letter has the bit 0x20.
    words[at] = word | (isUpper >>> 2);
  }
  return true;
}
