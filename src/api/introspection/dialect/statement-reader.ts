import { sqlError } from "../query-error.ts";
import type { Query } from "./syntax.ts";
import { formatLineAndColumn, type Token, tokensOf } from "./token.ts";

/** Maximum nesting of expressions and queries. A handwritten statement has about a dozen levels. */
const DEPTH_MAX = 50;

/**
 * Maximum number of tokens in a statement. For scale, an IN list of 10,000 ids has 20,000 tokens.
 */
const TOKENS_MAX = 100_000;
/**
 * Maximum length of a chain of joins or set operations. Each makes the syntax tree one level
 * deeper.
 */
const CHAIN_MAX = 500;

/** Keywords that cannot be unquoted names. */
const RESERVED = new Set(
  (
    "and as by case else end except from group having in intersect is join like limit not on or " +
    "order select then union using when where with"
  ).split(" "),
);

/**
 * Keywords that are never read as an alias without AS, because they can begin the next part of the
 * statement.
 */
const NO_ALIAS = new Set(
  (
    "and as asc between by case collate cross desc else end except fetch from full group having " +
    "ilike in inner intersect into is join left like limit natural not nulls offset on or order " +
    "outer qualify right select similar tablesample then union using when where window with"
  ).split(" "),
);

/** A cursor over the tokens of a statement, with helpers for the recursive-descent parsers. */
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

  /** Returns the token `distance` positions ahead, without consuming it. */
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

  /**
   * Consumes this word or symbol.
   * @throws QueryError if something else comes next
   */
  expect(text: string): void {
    if (!this.take(text)) throw this.unexpected(text.toUpperCase());
  }

  /** Reads one or more items, separated by commas. */
  list<Item>(read: () => Item): readonly Item[] {
    const items = [read()];
    while (this.take(",")) items.push(read());
    return items;
  }

  /** Reads an item together with its enclosing parentheses. */
  within<Item>(read: () => Item): Item {
    this.expect("(");
    const item = read();
    this.expect(")");
    return item;
  }

  /** Reads a name, quoted or not. */
  name(): string {
    const token = this.peek();
    if (token.kind !== "name" && (token.kind !== "word" || RESERVED.has(token.text))) {
      throw this.unexpected("identifier");
    }
    this.#index++;
    return token.text;
  }

  /** Reads an optional alias, with or without AS. */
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

  /** True if a query in parentheses comes next. */
  isQueryNext(): boolean {
    return ["select", "with", "values"].some((word) => this.isNext("(", word));
  }

  query(): Query {
    return this.nested(() => this.#readQuery(this));
  }

  /**
   * Runs `read` one nesting level deeper.
   *
   * @throws QueryError if the nesting is too deep
   */
  nested<Item>(read: () => Item): Item {
    if (++this.#depth > DEPTH_MAX) {
      throw sqlError("QUERY_INVALID", "SQL error: RecursionLimitExceeded");
    }
    const item = read();
    this.#depth--;
    return item;
  }

  /** @throws QueryError if a chain of joins or set operations is too long */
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
        : `${this.#sql.slice(token.at, end).trim()} at ${formatLineAndColumn(this.#sql, token.at)}`;
    const message = `Expected: ${expected}, found: ${found}`;
    return sqlError("QUERY_INVALID", `SQL error: ParserError(${JSON.stringify(message)})`);
  }
}
