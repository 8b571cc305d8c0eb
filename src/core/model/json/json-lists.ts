/** Joins and divides JSON lists as bytes, so that large numbers and spellings stay as they are. */

const [OPEN, CLOSE, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d];
const [COMMA, QUOTE, BACKSLASH, SPACE] = [0x2c, 0x22, 0x5c, 0x20];
const NULL = new TextEncoder().encode("null");

/** Concatenates lists into one. Each must be a valid JSON list. */
export function concatJsonLists(lists: readonly Uint8Array[]): Uint8Array {
  const insides = lists.map((list) => trim(trim(list).subarray(1, -1)));
  return listOf(insides.filter(({ length }) => length > 0));
}

/**
 * Splits a JSON list into consecutive lists of the given lengths. Empty bytes or `null` are
 * repeated for every part. Returns undefined if the value is not a list, or its length is not the
 * sum of `lengths`.
 */
export function splitJsonList(
  value: Uint8Array,
  lengths: readonly number[],
): readonly Uint8Array[] | undefined {
  const text = trim(value);
  const isNull = text.length === NULL.length && NULL.every((byte, i) => text[i] === byte);
  if (text.length === 0 || isNull) return lengths.map(() => text);
  if (text[0] !== OPEN || text.at(-1) !== CLOSE) return undefined;
  const inside = trim(text.subarray(1, -1));
  const parts: Uint8Array[] = [];
  // The start of the next item; beyond the end when there is none.
  let at = inside.length === 0 ? 1 : 0;
  for (const length of lengths) {
    const start = at;
    for (let item = 0; item < length; item++) {
      if (at > inside.length) return undefined;
      at = endOfItem(inside, at) + 1;
    }
    parts.push(listOf(length === 0 ? [] : [inside.subarray(start, at - 1)]));
  }
  return at > inside.length ? parts : undefined;
}

/** Returns the offset of the comma after an item, or the length of the bytes. */
function endOfItem(bytes: Uint8Array, start: number): number {
  let depth = 0;
  for (let at = start; at < bytes.length; at++) {
    const byte = bytes[at];
    if (byte === QUOTE) at = endOfString(bytes, at);
    else if (byte === OPEN || byte === OPEN_OBJECT) depth++;
    else if (byte === CLOSE || byte === CLOSE_OBJECT) depth--;
    else if (byte === COMMA && depth === 0) return at;
  }
  return bytes.length;
}

function endOfString(bytes: Uint8Array, quote: number): number {
  let at = quote + 1;
  while (at < bytes.length && bytes[at] !== QUOTE) at += bytes[at] === BACKSLASH ? 2 : 1;
  return at;
}

function listOf(pieces: readonly Uint8Array[]): Uint8Array {
  const size = pieces.reduce((sum, { length }) => sum + length + 1, 1);
  const list = new Uint8Array(Math.max(2, size)).fill(COMMA);
  let at = 1;
  for (const piece of pieces) {
    list.set(piece, at);
    at += piece.length + 1;
  }
  list[0] = OPEN;
  list[list.length - 1] = CLOSE;
  return list;
}

function trim(bytes: Uint8Array): Uint8Array {
  const start = bytes.findIndex((byte) => byte > SPACE);
  return bytes.subarray(Math.max(0, start), bytes.findLastIndex((byte) => byte > SPACE) + 1);
}
