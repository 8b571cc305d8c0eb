import type { TokenRestrictions } from "#security/permissions/limits";
import { quote } from "../engine/query-engine.ts";
import {
  INVOCATION_COLUMNS,
  type InvocationColumn,
  nothing,
  serverVersion,
} from "../invocation-columns.ts";
import { withinSql } from "../limits-sql.ts";
import type { AnyTable, ColumnType } from "../table.ts";

/** How the index stores the values of a column. */
export type StoredForm =
  | "text"
  /** One of a few words, by number. */
  | "word"
  | "boolean"
  | "uint32"
  | "uint64"
  /** A time, or a length of time, in microseconds. */
  | "micros";

/** A column of the index. */
export interface SqlIndexColumn {
  readonly name: string;
  readonly form: StoredForm;
  /** Type in the engine. */
  readonly sqlType: string;
  /** In the order of the alphabet, since the engine sorts them by number. */
  readonly words: readonly string[];
  readonly value: InvocationColumn[2];
}

const FORMS: Readonly<Record<ColumnType, StoredForm>> = {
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
  // Lengths of time take 16 bytes in the engine, and are not compressed.
  duration: "BIGINT",
  "uint32-list": "VARCHAR",
  "text-list": "VARCHAR",
};

/** What the index stores of each invocation: all columns that any table has of it. */
export const SQL_INDEX_COLUMNS: readonly SqlIndexColumn[] = Object.entries(INVOCATION_COLUMNS)
  .filter(([, [, , value, , sql]]) => value !== nothing && value !== serverVersion && !sql)
  .map(([name, [type, , value, words = []]]) => {
    const sorted = [...new Set(words)].sort();
    const form = words.length > 0 ? "word" : FORMS[type];
    const sqlType = words.length > 0 ? `ENUM (${sorted.map(quote).join(", ")})` : SQL_TYPES[type];
    return { name, form, sqlType, words: sorted, value };
  });

/** The largest number that the engine takes. */
const ALL_ROWS = 2n ** 63n - 1n;

/**
 * The rows of the index within some limits. The LIMIT keeps conditions of a statement behind those
 * of the limits: its errors would tell of values that are outside.
 */
export function sqlIndexWithin(limits: TokenRestrictions | undefined, from: string): string {
  const within = withinSql(limits);
  return within === undefined ? from : `(SELECT * FROM ${from} WHERE ${within} LIMIT ${ALL_ROWS})`;
}

/** What a table shows of the index. */
export interface SqlIndexSelection {
  /** The index. */
  readonly from: string;
  /** Of the server. */
  readonly version: string;
  /** Only the rows of these queues. */
  readonly queueNumbers: readonly bigint[] | undefined;
  /** Only the rows within them. */
  readonly limits?: TokenRestrictions | undefined;
}

/**
 * The rows of a table, as a statement on the index.
 *
 */
export function selectFromSqlIndex(
  { columns, indexed }: AnyTable,
  { from, version, queueNumbers, limits }: SqlIndexSelection,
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
  return `SELECT ${expressions.join(", ")} FROM ${sqlIndexWithin(limits, from)}${where}`;
}

function expressionOf(source: string, version: string): string {
  const definition = INVOCATION_COLUMNS[source];
  if (definition === undefined) throw new Error(`The index has no column "${source}"`);
  const [type, , value, , sql] = definition;
  if (sql !== undefined) return sql;
  if (value === serverVersion) return quote(version);
  if (value === nothing) return `CAST(NULL AS ${SQL_TYPES[type]})`;
  if (type === "duration") return `to_microseconds("${source}")`;
  if (type === "uint32-list") return `CAST("${source}" AS UINTEGER[])`;
  return `"${source}"`;
}
