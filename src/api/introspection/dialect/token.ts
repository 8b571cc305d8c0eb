import { invalidStatementError, sqlError } from "../query-error.ts";

/** A lexical token of an SQL statement. */
export interface Token {
  readonly kind: "word" | "name" | "number" | "text" | "bytes" | "symbol" | "end";
  /**
   * The token's normalised text. Keywords and unquoted names are in lower case. Quoted names,
   * strings and numbers have no quotes or escapes, and bytes are in hexadecimal.
   */
  readonly text: string;
  /** The offset at which the token begins in the statement. */
  readonly at: number;
}

/** Longer symbols come first, so that they are not read as two shorter symbols. */
const SYMBOLS = [
  "!~~*",
  "!~~",
  "~~*",
  "!~*",
  "->>",
  "#>>",
  "::",
  "||",
  "->",
  "#>",
  "@>",
  "<@",
  "==",
  "<>",
  "!=",
  "<=",
  ">=",
  "<<",
  ">>",
  "~~",
  "!~",
  "~*",
  "?|",
  "?&",
  "&&",
  "^@",
  ..."+-*/%^&|#~=<>()[],.;:?@{}!$",
];
const BLANK = /(?:\s+|--[^\n]*)+/y;
const WORD = /[\p{L}_][\p{L}\p{N}_$]*/uy;
const HEX = /0[xX]([0-9a-fA-F]+)/y;
const NUMBER = /(?:[0-9][0-9_]*(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][+-]?[0-9]+)?/y;
const DOLLAR_TEXT = /\$([\p{L}_]*)\$([\s\S]*?)\$\1\$/uy;
const ESCAPES: Readonly<Record<string, string>> = { b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" };

/**
 * Splits a statement into tokens. The last token has the kind `end`.
 *
 * @throws QueryError for an unterminated string or an invalid character
 */
export function tokensOf(sql: string): readonly Token[] {
  const tokens: Token[] = [];
  let at = 0;
  for (;;) {
    at = skipBlank(sql, at);
    if (at >= sql.length) break;
    const { token, end } = readToken(sql, at);
    tokens.push(token);
    at = end;
  }
  tokens.push({ kind: "end", text: "", at: sql.length });
  return tokens;
}

/** Formats an offset as line and column, for error messages. */
export function formatLineAndColumn(sql: string, at: number): string {
  const lines = sql.slice(0, at).split("\n");
  return `Line: ${lines.length}, Column: ${(lines.at(-1)?.length ?? 0) + 1}`;
}

interface Read {
  readonly token: Token;
  readonly end: number;
}

function readToken(sql: string, at: number): Read {
  const character = sql[at] ?? "";
  if (character === "'") return readQuoted(sql, at, at + 1, "text");
  if (character === '"') return readQuoted(sql, at, at + 1, "name");
  if (sql[at + 1] === "'" && "eE".includes(character)) return readEscapedText(sql, at);
  if (sql[at + 1] === "'" && "xX".includes(character)) return readQuoted(sql, at, at + 2, "bytes");
  const hex = match(HEX, sql, at);
  if (hex !== undefined) return found("bytes", hex[1] ?? "", at, hex[0]);
  const word = match(WORD, sql, at);
  if (word !== undefined) return found("word", word[0].toLowerCase(), at, word[0]);
  const number = match(NUMBER, sql, at);
  if (number !== undefined) return found("number", number[0].replaceAll("_", ""), at, number[0]);
  const dollarText = match(DOLLAR_TEXT, sql, at);
  if (dollarText !== undefined) return found("text", dollarText[2] ?? "", at, dollarText[0]);
  const symbol = SYMBOLS.find((each) => sql.startsWith(each, at));
  if (symbol !== undefined) return found("symbol", symbol, at, symbol);
  throw sqlError(
    "QUERY_INVALID",
    `SQL error: ParserError("Expected: an expression, ` +
      `found: ${character} at ${formatLineAndColumn(sql, at)}")`,
  );
}

function found(kind: Token["kind"], text: string, at: number, whole: string): Read {
  return { token: { kind, text, at }, end: at + whole.length };
}

function match(pattern: RegExp, sql: string, at: number): RegExpExecArray | undefined {
  pattern.lastIndex = at;
  return pattern.exec(sql) ?? undefined;
}

/** Skips whitespace and comments. Block comments may be nested. */
function skipBlank(sql: string, start: number): number {
  let at = start;
  for (;;) {
    at += match(BLANK, sql, at)?.[0].length ?? 0;
    if (!sql.startsWith("/*", at)) return at;
    let depth = 0;
    do {
      if (sql.startsWith("/*", at)) depth++;
      else if (sql.startsWith("*/", at)) depth--;
      else {
        at++;
        continue;
      }
      at += 2;
    } while (depth > 0 && at < sql.length);
    if (depth > 0) throw unended("Unexpected EOF while in a multi-line comment", sql, start);
  }
}

/** Reads a quoted token, up to the first quote that is not doubled. */
function readQuoted(sql: string, at: number, start: number, kind: "text" | "bytes" | "name"): Read {
  const quote = kind === "name" ? '"' : "'";
  let end = start;
  for (;;) {
    end = sql.indexOf(quote, end);
    if (end < 0) throw unended(UNENDED[kind], sql, at);
    if (sql[end + 1] !== quote) break;
    end += 2;
  }
  const text = sql.slice(start, end).replaceAll(quote + quote, quote);
  if (kind === "bytes" && !/^(?:[0-9a-fA-F]{2})*$/.test(text)) {
    throw invalidStatementError(`Invalid HexStringLiteral '${text}'`);
  }
  return { token: { kind, text, at }, end: end + 1 };
}

const UNENDED = {
  text: "Unterminated string literal",
  bytes: "Unterminated string literal",
  name: "Expected close delimiter '\\\"' before EOF.",
} as const;

function readEscapedText(sql: string, at: number): Read {
  let text = "";
  let end = at + 2;
  for (;;) {
    const character = sql[end];
    if (character === undefined) throw unended("Unterminated encoded string literal", sql, at);
    if (character === "'" && sql[end + 1] !== "'") break;
    const next = sql[end + 1] ?? "";
    if (character === "\\") text += ESCAPES[next] ?? next;
    else text += character;
    end += character === "\\" || character === "'" ? 2 : 1;
  }
  return { token: { kind: "text", text, at }, end: end + 1 };
}

function unended(what: string, sql: string, at: number): Error {
  return sqlError(
    "QUERY_INVALID",
    `SQL error: TokenizerError("${what} at ${formatLineAndColumn(sql, at)}")`,
  );
}
