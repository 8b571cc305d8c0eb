import type { TokenRestrictions } from "#security/permissions/token-restrictions";
import { quoteSqlString } from "../engine/query-engine.ts";
import {
  alwaysNull,
  INVOCATION_COLUMNS,
  type InvocationColumn,
  serverVersionCell,
} from "../invocation-columns.ts";
import { restrictionsSql } from "../restrictions-sql.ts";
import type { AnyTable, ColumnType } from "../table.ts";

/** The form in which the index stores the values of a column. */
export type ColumnStorageType =
  | "text"
  /** An enum: one of a few words, stored by number. */
  | "word"
  | "boolean"
  | "uint32"
  | "uint64"
  /** A time, or a length of time, in microseconds. */
  | "micros";

export interface SqlIndexColumn {
  readonly name: string;
  readonly form: ColumnStorageType;
  /** Type in the engine. */
  readonly sqlType: string;
  /** The values of an enum column, in alphabetical order, since the engine sorts them by number. */
  readonly words: readonly string[];
  readonly value: InvocationColumn[2];
}

const FORMS: Readonly<Record<ColumnType, ColumnStorageType>> = {
  text: "text",
  uint32: "uint32",
  uint64: "uint64",
  boolean: "boolean",
  bytes: "text",
  timestamp: "micros",
  duration: "micros",
  "uint32-list": "text",
  "text-list": "text",
};

const SQL_TYPES: Readonly<Record<ColumnType, string>> = {
  text: "VARCHAR",
  uint32: "UINTEGER",
  uint64: "UBIGINT",
  boolean: "BOOLEAN",
  bytes: "VARCHAR",
  timestamp: "TIMESTAMPTZ",
  // Store durations as BIGINT. DuckDB's INTERVAL type takes 16 bytes, and is not compressed.
  duration: "BIGINT",
  "uint32-list": "VARCHAR",
  "text-list": "VARCHAR",
};

/** The columns that the index stores for each invocation: those of all tables of invocations. */
export const SQL_INDEX_COLUMNS: readonly SqlIndexColumn[] = Object.entries(INVOCATION_COLUMNS)
  .filter(([, [, , value, , sql]]) => value !== alwaysNull && value !== serverVersionCell && !sql)
  .map(([name, [type, , value, words = []]]) => {
    const sorted = [...new Set(words)].sort();
    const form = words.length > 0 ? "word" : FORMS[type];
    const sqlType =
      words.length > 0 ? `ENUM (${sorted.map(quoteSqlString).join(", ")})` : SQL_TYPES[type];
    return { name, form, sqlType, words: sorted, value };
  });

/** The largest `LIMIT` that the engine accepts. */
const ALL_ROWS = 2n ** 63n - 1n;

/**
 * Returns SQL for the rows of the SQL index that a restricted access token may see. The LIMIT
 * clause makes DuckDB apply the restrictions before the statement's own conditions, whose errors
 * could otherwise reveal values of other rows.
 */
export function visibleIndexRowsSql(limits: TokenRestrictions | undefined, from: string): string {
  const within = restrictionsSql(limits);
  return within === undefined ? from : `(SELECT * FROM ${from} WHERE ${within} LIMIT ${ALL_ROWS})`;
}

/** The parameters with which an SQL table is defined as a view of the index. */
export interface SqlIndexSelectOptions {
  /** The name of the index table. */
  readonly from: string;
  /** The server version, which is not stored in the index and is inserted as a constant. */
  readonly version: string;
  /** Restricts the rows to these queues. */
  readonly queueNumbers: readonly bigint[] | undefined;
  /** Restricts the rows to those that a token may see. */
  readonly limits?: TokenRestrictions | undefined;
}

/** Returns a statement that selects the rows of a table from the index. */
export function selectFromSqlIndex(
  { columns, indexed }: AnyTable,
  { from, version, queueNumbers, limits }: SqlIndexSelectOptions,
): string {
  const expressions = columns.map(({ name, source = name }) => {
    return `${expressionOf(source, version)} AS "${name}"`;
  });
  const numbers = queueNumbers?.map(String).join(", ") || "NULL";
  const conditions = [
    ...(indexed?.where === undefined ? [] : [indexed.where]),
    ...(queueNumbers === undefined ? [] : [`queue_number IN (${numbers})`]),
  ];
  const where = conditions.length === 0 ? "" : ` WHERE ${conditions.join(" AND ")}`;
  return `SELECT ${expressions.join(", ")} FROM ${visibleIndexRowsSql(limits, from)}${where}`;
}

function expressionOf(source: string, version: string): string {
  const definition = INVOCATION_COLUMNS[source];
  if (definition === undefined) throw new Error(`The index has no column "${source}"`);
  const [type, , value, , sql] = definition;
  if (sql !== undefined) return sql;
  if (value === serverVersionCell) return quoteSqlString(version);
  if (value === alwaysNull) return `CAST(NULL AS ${SQL_TYPES[type]})`;
  if (type === "duration") return `to_microseconds("${source}")`;
  if (type === "uint32-list") return `CAST("${source}" AS UINTEGER[])`;
  return `"${source}"`;
}
