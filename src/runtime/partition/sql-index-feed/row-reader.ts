import { ByteReader } from "#base/byte-reader";

const SLOTS = 1_024;
const CACHED_LENGTH_MAX = 64;
/** Wire type of a length-delimited field. */
const DELIMITED = 2;
const texts = new Array<string>(SLOTS).fill("");
/** Reusable buffers for the character codes of a string, one for each string length. */
const codesByLength = Array.from({ length: CACHED_LENGTH_MAX + 1 }, (_, length) =>
  Array.from({ length }, () => 0),
);

/**
 * Reads one of many similar rows, and interns short strings. Names of services, handlers and
 * deployments repeat, so reusing the string from an earlier row saves memory and speeds up
 * comparisons.
 */
export class InterningRowReader extends ByteReader {
  readonly #row: Uint8Array;

  constructor(row: Uint8Array) {
    super(row);
    this.#row = row;
  }

  override readString(): string {
    const row = this.#row;
    const length = row[this.position] ?? 0;
    const start = this.position + 1;
    const codes = codesByLength[length];
    if (codes === undefined) return super.readString();
    let hash = 0;
    for (let at = 0; at < length; at++) {
      const code = row[start + at] as number;
      if (code >= 0x80) return super.readString();
      codes[at] = code;
      hash = (hash * 31 + code) & (SLOTS - 1);
    }
    this.skip(DELIMITED);
    if (!hasCodes(texts[hash] as string, codes)) texts[hash] = String.fromCharCode(...codes);
    return texts[hash] as string;
  }
}

function hasCodes(text: string, codes: readonly number[]): boolean {
  if (text.length !== codes.length) return false;
  for (let at = 0; at < codes.length; at++) if (text.charCodeAt(at) !== codes[at]) return false;
  return true;
}
