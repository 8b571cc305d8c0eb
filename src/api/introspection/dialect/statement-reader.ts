import { sqlError } from "../query-error.ts";
import type { Query } from "./syntax.ts";
import { placeOf, type Token, tokensOf } from "./token.ts";

/** Expressions and queries inside of each other; a statement of a person has a dozen. */
const DEPTH_MAX = 50;

/** Words, texts and symbols; a list of ten thousand ids has twenty thousand. */
const TOKENS_MAX = 100_000;
/** Tables that are joined, and queries whose rows come together; each stands inside of the next. */
const CHAIN_MAX = 500;

/** Words that are never a name by themselves. */
const RESERVED = new Set(
  (
    "and as by case else end except from group having in intersect is join like limit not on or " +
    "order select then union using when where with"
  ).split(" "),
);

/** Words that begin what follows, where an alias may be missing. */
const NO_ALIAS = new Set(
  (
    "and as asc between by case collate cross desc else end except fetch from full group having " +
    "ilike in inner intersect into is join left like limit natural not nulls offset on or order " +
    "outer qualify right select similar tablesample then union using when where window with"
  ).split(" "),
);

/** Walks over the tokens of a statement. */
export class StatementReader {
  readonly #sql: string;
  readonly #tokens: readonly Token[];
  readonly #readQuery: (reader: StatementReader) => Query;
  #index = 0;
  #depth = 0;

  /** @param readQuery reads a query inside of an expression */
  constructor(sql: string, readQuery: (reader: StatementReader) => Query) {
    this.#sql = sql;
    this.#tokens = tokensOf(sql);
    if (this.#tokens.length > TOKENS_MAX) {
      throw sqlError(
        "QUERY_INVALID",
        `SQL error: the statement has more than ${TOKENS_MAX} words and values; ask in parts`,
      );
    }
    this.#readQuery = readQuery;
  }

  /** The token after the given number of others. */
  peek(distance = 0): Token {
    return this.#tokens[this.#index + distance] ?? { kind: "end", text: "", at: this.#sql.length };
  }

  next(): Token {
    const token = this.peek();
    this.#index++;
    return token;
  }

  /** True if these words and symbols come next. */
  isNext(...texts: readonly string[]): boolean {
    return texts.every((text, distance) => {
      const token = this.peek(distance);
      return (token.kind === "word" || token.kind === "symbol") && token.text === text;
    });
  }

  /** Skips these words and symbols if they come next. */
  take(...texts: readonly string[]): boolean {
    if (!this.isNext(...texts)) return false;
    this.#index += texts.length;
    return true;
  }

  /** @throws QueryError if something else comes next */
  expect(text: string): void {
    if (!this.take(text)) throw this.unexpected(text.toUpperCase());
  }

  /** Reads what stands between commas, at least once. */
  list<Item>(read: () => Item): readonly Item[] {
    const items = [read()];
    while (this.take(",")) items.push(read());
    return items;
  }

  /** Reads what stands between parentheses; the opening one comes next. */
  within<Item>(read: () => Item): Item {
    this.expect("(");
    const item = read();
    this.expect(")");
    return item;
  }

  /** A name, quoted or not. */
  name(): string {
    const token = this.peek();
    if (token.kind !== "name" && (token.kind !== "word" || RESERVED.has(token.text))) {
      throw this.unexpected("identifier");
    }
    this.#index++;
    return token.text;
  }

  /** A name that may be missing, after AS or alone. */
  alias(): string | undefined {
    if (this.take("as")) {
      const token = this.next();
      if (token.kind === "name" || token.kind === "word" || token.kind === "text") {
        return token.text;
      }
      this.#index--;
      throw this.unexpected("an identifier after AS");
    }
    const token = this.peek();
    const isName = token.kind === "name" || (token.kind === "word" && !NO_ALIAS.has(token.text));
    return isName ? this.next().text : undefined;
  }

  /** A query in parentheses may come next. */
  isQueryNext(): boolean {
    return ["select", "with", "values"].some((word) => this.isNext("(", word));
  }

  query(): Query {
    return this.nested(() => this.#readQuery(this));
  }

  /** @throws QueryError if this is inside of too much else */
  nested<Item>(read: () => Item): Item {
    if (++this.#depth > DEPTH_MAX) {
      throw sqlError("QUERY_INVALID", "SQL error: RecursionLimitExceeded");
    }
    const item = read();
    this.#depth--;
    return item;
  }

  /** @throws QueryError if this many tables or queries are too many */
  checkChain(length: number): void {
    if (length <= CHAIN_MAX) return;
    throw sqlError(
      "QUERY_INVALID",
      `SQL error: more than ${CHAIN_MAX} tables or queries follow each other; ask in parts`,
    );
  }

  unexpected(expected: string): Error {
    const token = this.peek();
    const end = this.peek(1).at;
    const found =
      token.kind === "end"
        ? "EOF"
        : `${this.#sql.slice(token.at, end).trim()} at ${placeOf(this.#sql, token.at)}`;
    const message = `Expected: ${expected}, found: ${found}`;
    return sqlError("QUERY_INVALID", `SQL error: ParserError(${JSON.stringify(message)})`);
  }
}
