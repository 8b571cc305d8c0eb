/**
 * Finds a value in JSON without parsing the rest, so a large input costs one pass and no memory.
 *
 * It agrees with `JSON.parse` on all valid JSON, including escaped and repeated names, since the
 * handler must see the same value as Stet. It also accepts a byte order mark, and the `NaN` and
 * `Infinity` that Python writes. For values that it skips, it checks only where they end.
 */

/** The result of a search in bytes that are not JSON. */
export const NOT_JSON = Symbol("not JSON");

/**
 * A path into JSON, as member names and list indexes. If a segment lists several names, it selects
 * the first of them that the object has.
 */
export type JsonPath = readonly (string | number | readonly string[])[];

/**
 * A callback for each item of a JSON list or member of an object. It gets the offset of the value,
 * and returns the offset of its end. `nameStart` applies only to members.
 */
type Visit = (start: number, index: number, nameStart: number) => number;

const [OPEN_LIST, CLOSE_LIST, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d];
const [QUOTE, BACKSLASH, COMMA, COLON, SPACE] = [0x22, 0x5c, 0x2c, 0x3a, 0x20];
/** Returned instead of a position when the bytes are not JSON. */
const FAILED = -1;
const ESCAPED: Readonly<Record<string, string>> = { b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" };
const ABSENT = /^(?:null|NaN|-?Infinity)$/;
const WORD = /^(?:true|false|null|NaN|-?Infinity|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?)$/;
const decoder = /* @__PURE__ */ new TextDecoder();

/**
 * Returns the JSON text of the value at a path. Returns undefined if the bytes are empty or lack
 * the value, and for `null`, `NaN` and `Infinity`.
 */
export function findJsonValue(
  bytes: Uint8Array,
  path: JsonPath,
): string | undefined | typeof NOT_JSON {
  const hasMark = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf;
  const start = skipSpace(bytes, hasMark ? 3 : 0);
  if (start === bytes.length) return undefined;
  let found: Uint8Array | undefined;

  function descend(at: number, depth: number): number {
    const step = path[depth];
    if (step === undefined) {
      const end = skipValue(bytes, at);
      found = bytes.subarray(at, end);
      return end;
    }
    // If a name is repeated, its last value counts.
    found = undefined;
    if (bytes[at] !== (typeof step === "number" ? OPEN_LIST : OPEN_OBJECT)) {
      return skipValue(bytes, at);
    }
    if (typeof step === "object") return descendFirst(at, depth, step);
    return walk(bytes, at, (valueAt, index, nameStart) => {
      const isStep = typeof step === "number" ? index === step : isName(bytes, nameStart, step);
      return isStep ? descend(valueAt, depth + 1) : skipValue(bytes, valueAt);
    });
  }

  function descendFirst(at: number, depth: number, names: readonly string[]): number {
    let best = names.length;
    return walk(bytes, at, (valueAt, _index, nameStart) => {
      const rank = names.findIndex((name) => isName(bytes, nameStart, name));
      if (rank < 0 || rank > best) return skipValue(bytes, valueAt);
      best = rank;
      return descend(valueAt, depth + 1);
    });
  }

  const end = descend(start, 0);
  if (end === FAILED || skipSpace(bytes, end) < bytes.length) return NOT_JSON;
  if (isWord(bytes[start]) && !WORD.test(decoder.decode(bytes.subarray(start, end)))) {
    return NOT_JSON;
  }
  const text = found && decoder.decode(found);
  return text === undefined || ABSENT.test(text) ? undefined : text;
}

/** Parses a result of `findJsonValue`, unless it is a list or an object: those give undefined. */
export function parseScalar(text: string): string | number | boolean | undefined | typeof NOT_JSON {
  if (text.startsWith("[") || text.startsWith("{")) return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return NOT_JSON;
  }
}

/** Returns the length of a JSON list, or undefined if the bytes are not a list. */
export function countJsonItems(bytes: Uint8Array): number | undefined {
  const start = skipSpace(bytes, 0);
  if (bytes[start] !== OPEN_LIST) return undefined;
  let count = 0;
  const end = walk(bytes, start, (at) => {
    count++;
    return skipValue(bytes, at);
  });
  return end !== FAILED && skipSpace(bytes, end) === bytes.length ? count : undefined;
}

/** Visits the members of the object, or the items of the list, at `start`. Returns its end. */
function walk(bytes: Uint8Array, start: number, visit: Visit): number {
  const close = bytes[start] === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_LIST;
  let at = skipSpace(bytes, start + 1);
  if (bytes[at] === close) return at + 1;
  for (let index = 0; ; index++) {
    const nameStart = at;
    if (close === CLOSE_OBJECT) {
      const end = bytes[at] === QUOTE ? skipString(bytes, at) : FAILED;
      if (end === FAILED) return FAILED;
      at = skipSpace(bytes, end);
      if (bytes[at] !== COLON) return FAILED;
      at = skipSpace(bytes, at + 1);
    }
    at = visit(at, index, nameStart);
    if (at === FAILED) return FAILED;
    at = skipSpace(bytes, at);
    if (bytes[at] === close) return at + 1;
    if (bytes[at] !== COMMA) return FAILED;
    at = skipSpace(bytes, at + 1);
  }
}

/**
 * Returns whether the member name at `start` equals `wanted`. It does not decode the name, since an
 * object may have millions of members.
 */
function isName(bytes: Uint8Array, start: number, wanted: string): boolean {
  let at = start + 1;
  for (let i = 0; i < wanted.length;) {
    if (bytes[at] === QUOTE) return false;
    if (bytes[at] === BACKSLASH) {
      const letter = String.fromCharCode(bytes[at + 1] as number);
      const unit =
        letter === "u" ? hexAt(bytes, at + 2) : (ESCAPED[letter] ?? letter).charCodeAt(0);
      if (unit !== wanted.charCodeAt(i++)) return false;
      at += letter === "u" ? 6 : 2;
    } else {
      const point = wanted.codePointAt(i) as number;
      at = skipCharacter(bytes, at, point);
      if (at === FAILED) return false;
      i += point > 0xffff ? 2 : 1;
    }
  }
  return bytes[at] === QUOTE;
}

function hexAt(bytes: Uint8Array, start: number): number {
  let unit = 0;
  for (let at = start; at < start + 4; at++) {
    unit = unit * 16 + Number.parseInt(String.fromCharCode(bytes[at] ?? 0), 16);
  }
  return unit;
}

/**
 * If the bytes at `start` are the UTF-8 encoding of the code point `point`, returns the offset
 * after them. Otherwise returns `FAILED`.
 */
function skipCharacter(bytes: Uint8Array, start: number, point: number): number {
  if (point < 0x80) return bytes[start] === point ? start + 1 : FAILED;
  const size = point < 0x800 ? 2 : point < 0x10000 ? 3 : 4;
  for (let i = 0; i < size; i++) {
    const mark = i === 0 ? (0xf00 >> size) & 0xff : 0x80;
    if (bytes[start + i] !== (mark | ((point >> (6 * (size - 1 - i))) & 0x3f))) return FAILED;
  }
  return start + size;
}

function skipValue(bytes: Uint8Array, start: number): number {
  if (bytes[start] === QUOTE) return skipString(bytes, start);
  let at = start;
  if (bytes[at] !== OPEN_LIST && bytes[at] !== OPEN_OBJECT) {
    while (isWord(bytes[at])) at++;
    return at === start ? FAILED : at;
  }
  for (let depth = 0; at !== FAILED && at < bytes.length;) {
    const byte = bytes[at];
    at = byte === QUOTE ? skipString(bytes, at) : at + 1;
    if (byte === OPEN_LIST || byte === OPEN_OBJECT) depth++;
    else if ((byte === CLOSE_LIST || byte === CLOSE_OBJECT) && --depth === 0) return at;
  }
  return FAILED;
}

function skipString(bytes: Uint8Array, start: number): number {
  for (let at = start + 1; at < bytes.length; at += bytes[at] === BACKSLASH ? 2 : 1) {
    if (bytes[at] === QUOTE) return at + 1;
  }
  return FAILED;
}

function skipSpace(bytes: Uint8Array, start: number): number {
  let at = start;
  while (bytes[at] === SPACE || bytes[at] === 0x0a || bytes[at] === 0x0d || bytes[at] === 0x09)
    at++;
  return at;
}

/** Returns whether a byte can be part of a number or a literal such as `true`. */
function isWord(byte = 0): boolean {
  const isLetter = (byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x7a;
  return (
    isLetter || (byte >= 0x30 && byte <= 0x39) || byte === 0x2b || byte === 0x2d || byte === 0x2e
  );
}
