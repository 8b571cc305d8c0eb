import { QueryError } from "../query-error.ts";
import type { ArrowType } from "./arrow-type.ts";
import { parseQuery } from "./query-parser.ts";
import { translateQuery } from "./query-translator.ts";
import type { Reading } from "./reading.ts";
import type { KnownTable, StatementContext } from "./scope.ts";
import type { Query } from "./syntax.ts";

/** A column of the answer. */
export interface ResultColumn {
  readonly name: string;
  readonly type: ArrowType;
}

/** A statement for the engine, and what its answer has. */
export interface TranslatedStatement {
  readonly sql: string;
  readonly columns: readonly ResultColumn[];
  /** As it was written. */
  readonly query: Query;
  readonly reading: Reading;
}

/** What a translation depends on besides the statement. */
export interface TranslationOptions {
  /** @throws QueryError if there is no table of this name */
  readonly findTable: (names: readonly string[]) => KnownTable;
  readonly nowMs: number;
}

/**
 * Translates a reading statement.
 *
 * @throws QueryError for what cannot be read, and for what there is not
 */
export function translateStatement(
  sql: string,
  { findTable, nowMs }: TranslationOptions,
): TranslatedStatement {
  let count = 0;
  const reading: Reading = { tables: [], valueBytes: 0 };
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
  // Clients take such rows for what is there, and some fail over them.
  if (columns.every(({ isWithheld }) => isWithheld === true)) {
    const text = "This asks only for payloads, which need a token with the role operator or admin";
    throw new QueryError("ROLE_INSUFFICIENT", text);
  }
  const shown = columns.map(({ name, type }) => ({ name, type }));
  return { sql: translated, columns: shown, query, reading };
}
