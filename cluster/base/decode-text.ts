/** Decodes text that people saved or sent, in whatever encoding their editor chose. */

/**
 * Maps each encoding label that a text may declare, such as `latin1`, to the encoding that decodes
 * it.
 */
const DECLARED = {
  "utf-8": "utf-8",
  utf8: "utf-8",
  "us-ascii": "utf-8",
  "utf-16": "utf-16le",
  "utf-16le": "utf-16le",
  "utf-16be": "utf-16be",
  "iso-8859-1": "windows-1252",
  latin1: "windows-1252",
  "windows-1252": "windows-1252",
  cp1252: "windows-1252",
} as const;

type Encoding = (typeof DECLARED)[keyof typeof DECLARED];

/** Thrown if a text cannot be decoded without guessing. The message says where, and what to do. */
export class TextEncodingError extends Error {
  override readonly name = "TextEncodingError";
}

/** Number of characters before an invalid byte that the error message quotes. */
const CONTEXT_LENGTH = 30;

/**
 * Decodes text. A byte-order mark determines the encoding, or else `declared` does. Text with
 * neither is UTF-8, unless its first character is clearly UTF-16. The result does not include the
 * mark.
 * @param declared label of the encoding, from a header or the like
 * @throws {TextEncodingError} naming the first position that is invalid in that encoding
 */
export function decodeText(bytes: Uint8Array, declared?: string): string {
  const encoding = detectTextEncoding(bytes, declared);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new TextEncodingError(
      encoding === "utf-8" ? describeDamage(bytes) : `it is not valid ${encoding.toUpperCase()}`,
    );
  }
}

/**
 * Decodes a long text piece by piece, with the rules of `decodeText`. Its errors do not name the
 * position.
 * @throws {TextEncodingError}
 */
export function* decodeTextInChunks(
  bytes: Uint8Array,
  declared: string | undefined,
  pieceBytes: number,
): Generator<string> {
  const encoding = detectTextEncoding(bytes, declared);
  const decoder = new TextDecoder(encoding, { fatal: true });
  for (let at = 0; at < bytes.length; at += pieceBytes) {
    const end = at + pieceBytes;
    try {
      yield decoder.decode(bytes.subarray(at, end), { stream: end < bytes.length });
    } catch {
      throw new TextEncodingError(`it is not valid ${encoding.toUpperCase()}`);
    }
  }
}

/**
 * Finds the encoding of a text by its first bytes, as `decodeText` does.
 *
 * @throws {TextEncodingError}
 */
export function detectTextEncoding(bytes: Uint8Array, declared?: string): Encoding {
  const [first = 0, second = 0, third = 0, fourth = 0] = bytes;
  const isMarkedLittle = first === 0xff && second === 0xfe;
  const isUtf32 = isMarkedLittle && bytes.length >= 4 && third === 0 && fourth === 0;
  if (isUtf32) throw new TextEncodingError("it is encoded as UTF-32; save it as UTF-8");
  if (isMarkedLittle) return "utf-16le";
  if (first === 0xfe && second === 0xff) return "utf-16be";
  if (first === 0xef && second === 0xbb && third === 0xbf) return "utf-8";
  if (declared !== undefined) {
    const label = declared.toLowerCase();
    if (Object.hasOwn(DECLARED, label)) return DECLARED[label as keyof typeof DECLARED];
    throw new TextEncodingError(`its encoding '${declared}' is not known here; use UTF-8`);
  }
  // No text that we expect has NUL as its first or second character, so a zero byte there means
  // UTF-16.
  if (bytes.length >= 2 && first !== 0 && second === 0) return "utf-16le";
  if (bytes.length >= 2 && first === 0 && second !== 0) return "utf-16be";
  return "utf-8";
}

/**
 * Describes the line and value of the first byte that is not valid UTF-8, and its probable meaning.
 */
function describeDamage(bytes: Uint8Array): string {
  const offset = findDamage(bytes);
  const before = new TextDecoder().decode(bytes.subarray(0, offset));
  const lines = before.split(/\r\n|\r|\n/);
  const context = (lines.at(-1) ?? "").slice(-CONTEXT_LENGTH);
  const byte = bytes[offset] ?? 0;
  const hex = `0x${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  const likely = new TextDecoder("windows-1252").decode(Uint8Array.of(byte));
  return (
    `line ${lines.length} is not UTF-8: byte ${hex} after "${context}" would be "${likely}" in ` +
    "Windows-1252, and other characters elsewhere. Save it as UTF-8"
  );
}

/** Offset of the first byte that belongs to no character. */
function findDamage(bytes: Uint8Array): number {
  // Up to the first invalid byte, decoding leniently and encoding again reproduces the input.
  const mended = new TextEncoder().encode(
    new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes),
  );
  let offset = 0;
  while (offset < bytes.length && bytes[offset] === mended[offset]) offset++;
  // Go back to the start of the replacement character, whose first bytes may equal those of the
  // invalid sequence.
  while (((mended[offset] ?? 0) & 0xc0) === 0x80) offset--;
  return offset;
}
