import { QueryError } from "../query-error.ts";
import type { ArrowType } from "./arrow-type.ts";
import { parseQuery } from "./query-parser.ts";
import { translateQuery } from "./query-translator.ts";
import type { KnownTable, StatementContext } from "./scope.ts";
import type { StatementReads } from "./statement-reads.ts";
import type { Query } from "./syntax.ts";

export interface ResultColumn {
  readonly name: string;
  readonly type: ArrowType;
}

/** A statement in the engine's SQL, with its result columns and the data that it reads. */
export interface TranslatedStatement {
  readonly sql: string;
  readonly columns: readonly ResultColumn[];
  /** The syntax tree of the client's statement. */
  readonly query: Query;
  readonly reading: StatementReads;
}

export interface TranslationOptions {
  /**
   * Looks up a table by the parts of its qualified name.
   * @throws QueryError if no table has this name
   */
  readonly findTable: (names: readonly string[]) => KnownTable;
  readonly nowMs: number;
}

/**
 * Parses a query and translates it into the engine's SQL.
 *
 * @throws QueryError for invalid syntax, or for an unknown table, column or function
 */
export function translateStatement(
  sql: string,
  { findTable, nowMs }: TranslationOptions,
): TranslatedStatement {
  let count = 0;
  const reading: StatementReads = { tables: [], valueBytes: 0 };
  const context: StatementContext = {
    nowMs,
    findTable,
    reading,
    commonTables: new Map(),
    newName: (kind) => `${kind}_${++count}`,
    translateQuery,
  };
  const query = parseQuery(sql);
  const { sql: translated, columns } = translateQuery(query, context);
  // Refuse a query if the caller may see none of its columns. Clients would mistake rows of only
  // nulls for the data, and some would fail on them.
  if (columns.every(({ isWithheld }) => isWithheld === true)) {
    const text = "This asks only for payloads, which need a token with the role operator or admin";
    throw new QueryError("ROLE_INSUFFICIENT", text);
  }
  const shown = columns.map(({ name, type }) => ({ name, type }));
  return { sql: translated, columns: shown, query, reading };
}
