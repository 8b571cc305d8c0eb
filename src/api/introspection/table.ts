import type { Failure } from "#core/model/index";
import type { PartitionScanner, ScanFilter } from "#runtime/partition/index";
import type { RuleDocument, SchemaSnapshot } from "#runtime/schema/index";

/** The types of columns. `SQL_TYPES` has Restate's names for them. */
export type ColumnType =
  | "text"
  | "uint32"
  | "uint64"
  | "boolean"
  | "bytes"
  | "timestamp"
  | "duration"
  | "uint32-list"
  | "text-list";

/**
 * A value of a column, in a form that can be sent to another process: timestamps are milliseconds
 * since the Unix epoch, durations milliseconds, 64-bit numbers may be bigint, and text may be
 * UTF-8.
 */
export type Cell =
  | string
  | number
  | bigint
  | boolean
  | Uint8Array
  | readonly number[]
  | readonly string[]
  | undefined;

/** A column, and the function that computes its value from a row of the source. */
export interface Column<Row> {
  readonly name: string;
  readonly type: ColumnType;
  /** The description for users, without a final period. */
  readonly description: string;
  readonly isNullable?: false;
  readonly value: (row: Row, context: TableContext) => Cell;
  /** The column's name in `INVOCATION_COLUMNS`, if it is defined there. */
  readonly source?: string;
}

/** The inputs of a column's value, apart from the row. */
export interface TableContext {
  /** Version of the server, as `created_using_restate_version` prints it. */
  readonly serverVersion: string;
  /**
   * Converts a stored failure for display. It is set only if failures are not shown as they are
   * stored.
   */
  readonly showError?: (failure: Failure, isStored: boolean) => Failure;
}

/** The sources from which tables read their rows. */
export interface TableSources {
  readonly scanner: PartitionScanner;
  readonly schema: () => SchemaSnapshot;
  readonly rules: () => RuleDocument;
  /** Set for admins, who see a deployment's URL with its secret parts. */
  readonly revealsSecrets?: boolean;
}

/** Columns whose equality with a constant can be pushed down to the scan. */
export interface PushdownColumns {
  readonly invocationId?: string;
  readonly canonicalId?: string;
  readonly queueId?: string;
  readonly service?: string;
  readonly serviceKey?: string;
  /** The column that holds both service and key, as service/key. */
  readonly lockName?: string;
  readonly scope?: string;
  readonly stream?: string;
}

/** True if the filter names both a service and a key, and so selects one object or workflow. */
export function hasServiceAndKey({ service, serviceKey }: ScanFilter): boolean {
  return service !== undefined && serviceKey !== undefined;
}

/** Defines a table as a query over another table. */
export interface TableDerivation {
  readonly source: AnyTable;
  /** True if the query also reads `sys_rules` and `stet_paused_queues`. */
  readonly needsRules: boolean;
  /** True if the query also reads `stet_limit_slots`. */
  readonly needsSlots: boolean;
  /** Returns the statement that selects the rows from a table with the source's columns. */
  readonly select: (source: string) => string;
}

/**
 * A virtual table: its columns, how its rows are scanned, and which shortcuts a query on it may
 * take.
 */
export interface Table<Row, Scanned = Row> {
  readonly name: string;
  /** Describes the table's rows to users, without a final period. */
  readonly description: string;
  readonly columns: readonly Column<Row>[];
  readonly pushed: PushdownColumns;
  /**
   * Columns that hold handlers' inputs, state or results. They are null for clients that may not
   * see payloads.
   */
  readonly payloads?: readonly string[];
  /** True if the table shows who did what, so that only admins may read it. */
  readonly isAudit?: true;
  readonly isView?: true;
  /**
   * Set if the SQL index answers queries on the table, except reads by id. Every column must then
   * have a `source`. `where` is an SQL condition on the index that selects the table's rows.
   */
  readonly indexed?: { readonly where?: string };
  /**
   * True if `scan` reads only a few rows when it gets a service and a key. That is faster than the
   * SQL index.
   */
  readonly isReadByKey?: true;
  /** True if the rows of an invocation are derived from its journal alone. */
  readonly isOfJournals?: true;
  /**
   * True if, in a join with another table that has a `scope` column, an unqualified `scope` refers
   * to the other table's column.
   */
  readonly yieldsScope?: true;
  /**
   * True if the stored rows lack their scope, so that `scan` needs `withScopes` to fill that
   * column.
   */
  readonly looksUpScope?: true;
  /**
   * Set if DuckDB computes the rows with a query over another table. The `value` functions of this
   * table's columns are then unused.
   */
  readonly derived?: TableDerivation;
  /** Returns pages of rows, which are read as they are consumed. */
  readonly scan: (
    sources: TableSources,
    filter: ScanFilter,
  ) => AsyncIterable<readonly Scanned[]> | Iterable<readonly Scanned[]>;
}

/** A table with its row type erased. Only the table's own functions access its rows. */
export type AnyTable = Table<never>;

/**
 * Erases the row type of a table's definition, so that tables of different row types fit in one
 * list.
 */
export function table<Row, Scanned = Row>(definition: Table<Row, Scanned>): AnyTable {
  // The cast is safe: rows only ever pass from `scan` to the `value` functions of the same table.
  return definition as unknown as AnyTable;
}

/** Fields of a row that a column can show as they are. */
type ShownField<Row> = {
  [Name in keyof Row]: Row[Name] extends Cell ? Name : never;
}[keyof Row];

/**
 * A short column definition: `type name`, the description for users, and the field or function that
 * gives the value. Without a value, the column is always null.
 */
export type ColumnShorthand<Row> = readonly [
  head: `${ColumnType} ${string}`,
  description: string,
  value?: ShownField<Row> | ((row: Row, context: TableContext) => Cell),
];

/** The value function for columns that are always null. */
export const NO_VALUE = (): Cell => undefined;

export function defineColumns<Row>(lines: readonly ColumnShorthand<Row>[]): readonly Column<Row>[] {
  return lines.map(([head, description, value]) => {
    const [type, name = ""] = head.split(" ") as [ColumnType, string];
    const read = typeof value === "function" ? value : fieldReader<Row>(value);
    return { name, type, description, value: read };
  });
}

function fieldReader<Row>(name: ShownField<Row> | undefined): (row: Row) => Cell {
  return name === undefined ? NO_VALUE : (row) => row[name] as Cell;
}

/** The `partition_key` column, for all tables whose rows belong to a partition. */
export const PARTITION_KEY_COLUMN = [
  "uint64 partition_key",
  "Number that determines the partition",
] as const;
