import type { Pattern } from "./filter.ts";

/** Lists shorten ids and errors with the second one: what is copied from there is found. */
const ANYTHING: ReadonlySet<string> = new Set(["*", "…"]);

/** A word as it was written: `-name:value,value`. */
export interface Word {
  readonly isNot: boolean;
  /** Undefined for a bare word. */
  readonly name: string | undefined;
  readonly values: readonly Pattern[];
  /** True if a quote stands where the value begins: then it is a text, and no name. */
  readonly isQuoted: boolean;
}

/**
 * Splits at spaces; quotes keep them, a backslash takes the next character as it is, and `*` or `…`
 * stands for anything. Undefined if a quote does not end.
 */
export function splitWords(text: string): readonly Word[] | undefined {
  const words: Word[] = [];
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

  next(): Word | "end" | "open" {
    while (isSpace(this.#text[this.#at])) this.#at++;
    if (this.#at >= this.#text.length) return "end";
    const isNot = this.#take("-");
    const name = /^(?:ended-)?[a-z]+(?=:)/i.exec(this.#text.slice(this.#at))?.[0];
    if (name !== undefined) this.#at += name.length + 1;
    const isQuoted = this.#text[this.#at] === '"';
    const values: Pattern[] = [];
    do {
      const value = this.#value();
      if (value === undefined) return "open";
      if (value.parts.join("*") !== "" || isQuoted) values.push(value);
    } while (this.#take(","));
    return { isNot, name: name?.toLowerCase(), values, isQuoted };
  }

  #take(character: string): boolean {
    const isThere = this.#text[this.#at] === character;
    if (isThere) this.#at++;
    return isThere;
  }

  /** Up to a space or a comma. */
  #value(): Pattern | undefined {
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
