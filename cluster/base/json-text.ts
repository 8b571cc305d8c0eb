/**
 * Lossless JSON handling: numbers keep all their digits and their notation, and duplicate members
 * are preserved. `JSON.parse` turns every number into a double, and not every browser exposes its
 * source text. So parts that are not needed as values stay text.
 */

/**
 * A JSON value, kept as its source text. Print it with `printJson`: `JSON.stringify` throws on it.
 */
export class JsonText {
  readonly text: string;

  /** @param text must be valid JSON */
  constructor(text: string) {
    this.text = text;
  }

  toJSON(): never {
    throw HOLDS_TEXT;
  }
}

const HOLDS_TEXT = new Error("JSON as it was written is printed by printJson");

/**
 * Validates JSON that a user has typed, and keeps it as text.
 * @throws SyntaxError if it is not JSON
 */
export function readJsonText(text: string): JsonText {
  JSON.parse(text);
  return new JsonText(text.trim());
}

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

const LONG_NUMBER = /\d{16}|\d[eE]\+?\d{3}/;
const INTEGER = /^-?\d+$/;

/** Whether a text may contain numbers that `parseJsonWithLongNumbers` keeps as text. */
export function mayHaveLongNumbers(text: string): boolean {
  return LONG_NUMBER.test(text);
}

/**
 * Parses JSON. Integers that a double would round, and numbers beyond the range of a double, become
 * `JsonText`. Do not use it in browsers: some do not expose a number's source text.
 * @throws SyntaxError
 */
export function parseJsonWithLongNumbers(text: string): unknown {
  if (!mayHaveLongNumbers(text)) return JSON.parse(text);
  const revive = (_: string, value: unknown, { source = "" }: { readonly source?: string }) => {
    if (typeof value !== "number" || Number.isSafeInteger(value)) return value;
    return INTEGER.test(source) || !Number.isFinite(value) ? new JsonText(source) : value;
  };
  // The built-in types do not declare the reviver's third argument yet.
  return (JSON.parse as (json: string, change: typeof revive) => unknown)(text, revive);
}

/**
 * Parses JSON, but keeps the part at `path` as `JsonText`.
 * @param path the member names that lead to the part; `*` stands for every item of a list, and
 *   `a|b` for both members. If it is undefined, everything is parsed.
 * @throws SyntaxError
 */
export function parseJsonKeepingText(text: string, path: readonly string[] | undefined): unknown {
  return keepJsonTextAtPath(JSON.parse(text), text, path);
}

/** Replaces the part at `path` in a parsed value with its source from `text`, as `JsonText`. */
export function keepJsonTextAtPath(
  value: unknown,
  text: string,
  path: readonly string[] | undefined,
): unknown {
  if (path === undefined) return value;
  const [name, ...rest] = path;
  if (name === undefined) return new JsonText(text.trim());
  if (name === "*") {
    if (!Array.isArray(value)) return value;
    const items = splitJsonArray(text);
    return value.map((item, index) => keepJsonTextAtPath(item, items[index] ?? "", rest));
  }
  if (!isObject(value)) return value;
  const names = name.split("|").filter((each) => Object.hasOwn(value, each));
  if (names.length === 0) return value;
  const members = new Map(splitJsonObject(text));
  const kept = names.map((each) => [
    each,
    keepJsonTextAtPath(value[each], members.get(each) ?? "", rest),
  ]);
  return { ...value, ...Object.fromEntries(kept) };
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/**
 * Returns an object's members in order, with their values as source text. The result is empty if
 * the JSON is not an object.
 */
export function splitJsonObject(json: string): readonly (readonly [name: string, value: string])[] {
  const members: [string, string][] = [];
  if (!json.trimStart().startsWith("{")) return members;
  const scanner = new Scanner(json);
  while (scanner.enter("}")) {
    const name: string = JSON.parse(scanner.take());
    scanner.skip();
    members.push([name, scanner.take()]);
  }
  return members;
}

/** Returns the items of a list as source text. */
export function splitJsonArray(json: string): readonly string[] {
  const scanner = new Scanner(json);
  const items: string[] = [];
  while (scanner.enter("]")) items.push(scanner.take());
  return items;
}

/** Prints a value like `JSON.stringify`, and inserts each `JsonText` verbatim. */
export function printJson(value: unknown): string {
  if (value instanceof JsonText) return value.text;
  try {
    // Try the native serializer first, since most values contain no `JsonText`.
    return JSON.stringify(value) ?? "null";
  } catch (error) {
    if (error !== HOLDS_TEXT) throw error;
  }
  if (Array.isArray(value)) return `[${value.map((item) => printJson(item)).join(",")}]`;
  const members = Object.entries(value as object).filter(([, member]) => member !== undefined);
  return `{${members.map(([name, member]) => `${JSON.stringify(name)}:${printJson(member)}`)}}`;
}

/** Reformats JSON: without whitespace if `indent` is 0, otherwise with one line for each member. */
export function reformatJson(json: string, indent = 0): string {
  const scanner = new Scanner(json);
  const [space, isWide] = [" ".repeat(indent), indent > 0];
  const parts: string[] = [];
  let depth = 0;
  const breakLine = (): void => {
    if (isWide) parts.push("\n", space.repeat(depth));
  };
  for (let token = scanner.next(), last = ""; token !== ""; last = token, token = scanner.next()) {
    const isEnd = token === "}" || token === "]";
    const isFirst = last === "{" || last === "[";
    if (isEnd) depth--;
    if (isFirst !== isEnd || last === ",") breakLine();
    parts.push(token);
    if (token === ":" && isWide) parts.push(" ");
    if (token === "{" || token === "[") depth++;
  }
  return parts.join("");
}

const SPACE = /[\t\n\r ]*/y;
/** Matches a number, `true`, `false` or `null`. */
const WORD = /[\w.+-]+/y;
/**
 * Matches a run of characters other than quotes and brackets, which can be skipped when searching
 * for the end of a nested JSON value.
 */
const INNER = /[^"{}[\]]*/y;

/** Walks through a text that is known to be JSON. */
class Scanner {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** Returns the next token, or an empty string at the end. */
  next(): string {
    this.#pass(SPACE);
    const start = this.#at;
    if (this.#text[start] === '"') this.#passString();
    else if (!this.#pass(WORD)) this.#at++;
    return this.#text.slice(start, this.#at);
  }

  skip(): void {
    this.next();
  }

  /** Skips the bracket or comma before the next member or item. Returns false if none follows. */
  enter(end: string): boolean {
    this.skip();
    this.#pass(SPACE);
    return this.#at < this.#text.length && this.#text[this.#at] !== end;
  }

  /** Consumes the next value, and returns its whole source text. */
  take(): string {
    this.#pass(SPACE);
    const start = this.#at;
    const first = this.next();
    for (let depth = first === "{" || first === "[" ? 1 : 0; depth > 0;) {
      this.#pass(INNER);
      const character = this.#text[this.#at];
      if (character === '"') this.#passString();
      else {
        depth += character === "{" || character === "[" ? 1 : -1;
        this.#at++;
      }
    }
    return this.#text.slice(start, this.#at);
  }

  #pass(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    if (!pattern.test(this.#text)) return false;
    const isFurther = pattern.lastIndex > this.#at;
    this.#at = pattern.lastIndex;
    return isFurther;
  }

  #passString(): void {
    do {
      this.#at = this.#text.indexOf('"', this.#at + 1);
    } while (this.#isEscaped());
    this.#at++;
  }

  #isEscaped(): boolean {
    let start = this.#at;
    while (this.#text[start - 1] === "\\") start--;
    return (this.#at - start) % 2 === 1;
  }
}
