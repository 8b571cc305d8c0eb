import type { TextPattern } from "./filter.ts";

/**
 * The wildcard characters. Lists shorten ids and errors with `…`, so accepting it lets users paste
 * such text into a filter.
 */
const ANYTHING: ReadonlySet<string> = new Set(["*", "…"]);

/** A filter word as written: `-name:value,value`. */
export interface FilterWord {
  readonly isNot: boolean;
  /** The field name before the colon, in lower case. Undefined for a bare word. */
  readonly name: string | undefined;
  readonly values: readonly TextPattern[];
  /**
   * True if the value begins with a quote. A quoted word without a field name is search text, even
   * if it spells a state such as `failing`.
   */
  readonly isQuoted: boolean;
  /** True if `values` leaves out an empty value, as in `a,,b`. */
  readonly omitsValue: boolean;
}

/**
 * Splits a filter into words at spaces. Quotes preserve spaces, a backslash escapes the next
 * character, and an unquoted `*` or `…` is a wildcard. Returns undefined if a quote is not closed.
 */
export function splitFilterWords(text: string): readonly FilterWord[] | undefined {
  const words: FilterWord[] = [];
  const reader = new WordReader(text);
  for (;;) {
    const word = reader.next();
    if (word === "end") return words;
    if (word === "open") return undefined;
    words.push(word);
  }
}

class WordReader {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  next(): FilterWord | "end" | "open" {
    while (isSpace(this.#text[this.#at])) this.#at++;
    if (this.#at >= this.#text.length) return "end";
    const isNot = this.#take("-");
    const name = /^(?:ended-)?[a-z]+(?=:)/i.exec(this.#text.slice(this.#at))?.[0];
    if (name !== undefined) this.#at += name.length + 1;
    const isQuoted = this.#text[this.#at] === '"';
    const values: TextPattern[] = [];
    let omitsValue = false;
    do {
      const value = this.#value();
      if (value === undefined) return "open";
      if (value.parts.join("*") !== "" || isQuoted) values.push(value);
      else omitsValue = true;
    } while (this.#take(","));
    return { isNot, name: name?.toLowerCase(), values, isQuoted, omitsValue };
  }

  #take(character: string): boolean {
    const isThere = this.#text[this.#at] === character;
    if (isThere) this.#at++;
    return isThere;
  }

  /**
   * Reads a value up to the next unquoted space or comma. Returns undefined if a quote is not
   * closed.
   */
  #value(): TextPattern | undefined {
    const parts = [""];
    let isOpen = false;
    for (; this.#at < this.#text.length; this.#at++) {
      let character = this.#text[this.#at] ?? "";
      if (character === '"') {
        isOpen = !isOpen;
        continue;
      }
      if (!isOpen && (isSpace(character) || character === ",")) break;
      if (ANYTHING.has(character) && !isOpen) {
        parts.push("");
        continue;
      }
      if (character === "\\") character = this.#text[++this.#at] ?? "";
      parts.push(`${parts.pop() ?? ""}${character}`);
    }
    return isOpen ? undefined : { parts };
  }
}

function isSpace(character: string | undefined): boolean {
  return character !== undefined && /\s/.test(character);
}
