/**
 * JSON that loses nothing on its way: numbers keep all digits and the form in which they were
 * written, and a member that occurs twice stays so. `JSON.parse` makes doubles of all numbers, and
 * not every browser tells their source. So what is not needed as a value stays text.
 */

/** A value as it was written. Only `printJson` prints it: `JSON.stringify` fails. */
export class JsonText {
  readonly text: string;

  /** @param text is known to be JSON */
  constructor(text: string) {
    this.text = text;
  }

  toJSON(): never {
    throw HOLDS_TEXT;
  }
}

const HOLDS_TEXT = new Error("JSON as it was written is printed by printJson");

/** Takes what a person has typed. @throws SyntaxError if it is no JSON */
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

/** Whether a text may have numbers that `parseLongNumbers` keeps. */
export function mayHaveLongNumbers(text: string): boolean {
  return LONG_NUMBER.test(text);
}

/**
 * Parses JSON; integers that a double would round, and numbers beyond any double, are `JsonText`.
 * Not for browsers, of which some do not tell how a number was written.
 *
 * @throws SyntaxError
 */
export function parseLongNumbers(text: string): unknown {
  if (!mayHaveLongNumbers(text)) return JSON.parse(text);
  const revive = (_: string, value: unknown, { source = "" }: { readonly source?: string }) => {
    if (typeof value !== "number" || Number.isSafeInteger(value)) return value;
    return INTEGER.test(source) || !Number.isFinite(value) ? new JsonText(source) : value;
  };
  // Types of the platform do not know the third argument yet.
  return (JSON.parse as (json: string, change: typeof revive) => unknown)(text, revive);
}

/**
 * Parses JSON, and keeps one part of it as it was written.
 *
 * @param path names of members on the way there; `*` stands for every item of a list, `a|b` for
 *     both members. Undefined: there is no such part
 * @throws SyntaxError
 */
export function parseJsonAround(text: string, path: readonly string[] | undefined): unknown {
  return keepText(JSON.parse(text), text, path);
}

/** The same for a value that is parsed already. */
export function keepText(
  value: unknown,
  text: string,
  path: readonly string[] | undefined,
): unknown {
  if (path === undefined) return value;
  const [name, ...rest] = path;
  if (name === undefined) return new JsonText(text.trim());
  if (name === "*") {
    if (!Array.isArray(value)) return value;
    const items = splitList(text);
    return value.map((item, index) => keepText(item, items[index] ?? "", rest));
  }
  if (!isObject(value)) return value;
  const names = name.split("|").filter((each) => Object.hasOwn(value, each));
  if (names.length === 0) return value;
  const members = new Map(splitObject(text));
  const kept = names.map((each) => [each, keepText(value[each], members.get(each) ?? "", rest)]);
  return { ...value, ...Object.fromEntries(kept) };
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** The members of an object, in their order, with values as they were written; none of a list. */
export function splitObject(json: string): readonly (readonly [name: string, value: string])[] {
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

/** The items of a list, as they were written. */
export function splitList(json: string): readonly string[] {
  const scanner = new Scanner(json);
  const items: string[] = [];
  while (scanner.enter("]")) items.push(scanner.take());
  return items;
}

/** Prints a value as `JSON.stringify` does, with texts in it as they are. */
export function printJson(value: unknown): string {
  if (value instanceof JsonText) return value.text;
  try {
    // Most values hold no text.
    return JSON.stringify(value) ?? "null";
  } catch (error) {
    if (error !== HOLDS_TEXT) throw error;
  }
  if (Array.isArray(value)) return `[${value.map((item) => printJson(item)).join(",")}]`;
  const members = Object.entries(value as object).filter(([, member]) => member !== undefined);
  return `{${members.map(([name, member]) => `${JSON.stringify(name)}:${printJson(member)}`)}}`;
}

/** Lays JSON out anew: without spaces, or with a line for each member as people read it. */
export function layOutJson(json: string, indent = 0): string {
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
/** Numbers and words. */
const WORD = /[\w.+-]+/y;
/** What decides nothing about where a value ends. */
const INNER = /[^"{}[\]]*/y;

/** Walks through a text that is known to be JSON. */
class Scanner {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** The next token; empty at the end. */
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

  /** Steps over what stands before the next member or item; false at the end of them. */
  enter(end: string): boolean {
    this.skip();
    this.#pass(SPACE);
    return this.#at < this.#text.length && this.#text[this.#at] !== end;
  }

  /** The whole next value. */
  take(): string {
    this.#pass(SPACE);
    const start = this.#at;
    const first = this.next();
    for (let depth = first === "{" || first === "[" ? 1 : 0; depth > 0; ) {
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
