/**
 * Summarizes a statement for the audit log, which does not record its text because that may hold
 * secrets.
 */

import { forEachInSlices } from "#platform/in-slices";
import { awaitBodyTimeSlice, UNTHROTTLED_BODY_BYTES } from "#platform/listener/body-throttle";
import { TABLES } from "./catalogue.ts";

/**
 * The audit log's summary of an SQL statement. It holds no secrets: only table and column names,
 * and identifiers that Stet stores unencrypted anyway.
 */
export interface StatementAuditSummary {
  readonly tables: readonly string[];
  /**
   * The columns of the mentioned tables that the statement names, with `*` and payload columns
   * first.
   */
  readonly columns: readonly string[];
  /**
   * The literals with which the statement compares ids, services, keys and scopes, such as
   * `service_key=ada`.
   */
  readonly names: readonly string[];
}

const PIECE_LENGTH = 32 * 1024;
/**
 * The statement is scanned in pieces that overlap by this many characters, so that a word or
 * comparison may cross a boundary.
 */
const OVERLAP = 2 * 1024;
const NAMES_MAX = 100;

const KNOWN: ReadonlySet<string> = new Set([
  "*",
  ...[...TABLES.values()].flatMap((table) => [table, ...table.columns].map(({ name }) => name)),
]);
const NAMING = /^(?:id|scope|stream|(?:target_)?(?:service_name|service_key|handler_name))$/;
/**
 * Matches a word, or a `*` other than that of `count(*)`. With the flags `iu`, `\w` also matches
 * non-ASCII letters that fold to an ASCII letter, such as `ſ`.
 */
const WORD = /\w+|\*(?!\))/giu;
const LITERAL = /'((?:[^']|''){0,256})'(?!')/g;
const COMPARED = new RegExp(
  String.raw`"?\s{0,20}(?:=\s{0,20}${LITERAL.source}|in\s{0,20}\((?:\s{0,20}${LITERAL.source},?)+)`,
  "iy",
);

/**
 * Scans every word of a statement, including comments and literals. The result may name too many
 * tables, but no way of writing the statement can hide a table, and the statement need not be
 * valid.
 */
export async function summarizeForAudit(sql: string): Promise<StatementAuditSummary> {
  const words = new Set<string>();
  const names: string[] = [];
  for (let start = 0; start < sql.length; start += PIECE_LENGTH) {
    if (sql.length > UNTHROTTLED_BODY_BYTES) await awaitBodyTimeSlice();
    // Start each piece of the statement one character early, so that the tail of a word that began
    // in the previous piece is not mistaken for a whole word.
    const before = Math.min(start, 1);
    const piece = sql.slice(start - before, start + PIECE_LENGTH + OVERLAP);
    await forEachInSlices(piece.matchAll(WORD), ({ 0: written, index }) => {
      const word = written.toLowerCase();
      if (index < before || index >= before + PIECE_LENGTH || !KNOWN.has(word)) return;
      words.add(word);
      if (names.length >= NAMES_MAX || !NAMING.test(word)) return;
      names.push(...comparedAt(piece, index + written.length).map((name) => `${word}=${name}`));
    });
  }
  const tables = [...TABLES.values()].filter(({ name }) => words.has(name));
  const columns = new Set([
    "*",
    ...tables.flatMap(({ payloads = [] }) => payloads),
    ...tables.flatMap((table) => table.columns.map(({ name }) => name)),
  ]);
  return {
    tables: tables.map(({ name }) => name),
    columns: [...columns].filter((name) => words.has(name)),
    names: [...new Set(names)],
  };
}

/** Returns the literals of `= 'a'` or `IN ('a', 'b')` at a position. */
function comparedAt(piece: string, at: number): readonly string[] {
  COMPARED.lastIndex = at;
  const literals = (COMPARED.exec(piece)?.[0] ?? "").matchAll(LITERAL);
  return [...literals].map(([, text = ""]) => text.replaceAll("''", "'"));
}
