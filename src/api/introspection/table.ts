import type { Failure } from "#core/model/index";
import type { PartitionScanner, ScanFilter } from "#runtime/partition/index";
import type { RuleBook, SchemaSnapshot } from "#runtime/schema/index";

/** Types of columns; names of the original in `SQL_TYPES`. */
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

/** A column, and how its value follows from a row of the source. */
export interface Column<Row> {
  readonly name: string;
  readonly type: ColumnType;
  /** What users should know of it: words without a final period. */
  readonly description: string;
  readonly isNullable?: false;
  readonly value: (row: Row, facts: TableFacts) => Cell;
  /** Name in `INVOCATION_COLUMNS`, if it is one of those. */
  readonly source?: string;
}

/** What values depend on besides their row. */
export interface TableFacts {
  /** Version of the server, as `created_using_restate_version` prints it. */
  readonly serverVersion: string;
  /** Set where errors are not shown as they are stored. */
  readonly showError?: (failure: Failure, isStored: boolean) => Failure;
}

/** Where rows come from. */
export interface TableSources {
  readonly scanner: PartitionScanner;
  readonly schema: () => SchemaSnapshot;
  readonly rules: () => RuleBook;
  /** Set for admins, who see the whole address of a deployment. */
  readonly revealsSecrets?: boolean;
}

/** Columns whose equality with a constant can be handed down to the scan. */
export interface PushedColumns {
  readonly invocationId?: string;
  readonly canonicalId?: string;
  readonly queueId?: string;
  readonly service?: string;
  readonly serviceKey?: string;
  /** Both, as service/key. */
  readonly lockName?: string;
  readonly scope?: string;
  readonly stream?: string;
}

/** True if only rows of one key are wanted. */
export function isWholeKey({ service, serviceKey }: ScanFilter): boolean {
  return service !== undefined && serviceKey !== undefined;
}

/** How a table follows from another one. */
export interface Derivation {
  readonly source: AnyTable;
  /** It reads `sys_rules` and `stet_paused_queues` as well. */
  readonly needsRules: boolean;
  /** It reads `stet_limit_slots` too. */
  readonly needsSlots: boolean;
  /** The rows, as a statement on a table that has the columns of the source. */
  readonly select: (source: string) => string;
}

/** A virtual table. */
export interface Table<Row, Scanned = Row> {
  readonly name: string;
  /** What its rows are: words for users, without a final period. */
  readonly description: string;
  readonly columns: readonly Column<Row>[];
  readonly pushed: PushedColumns;
  /** Columns with what handlers take, keep and return: null for those who may not see that. */
  readonly payloads?: readonly string[];
  /** It tells who has done what, which only admins may see. */
  readonly isAudit?: true;
  readonly isView?: true;
  /**
   * Answered by the index, but for reads by id; all columns have a source. With a condition on
   * columns of the index, in SQL, only the rows that meet it are rows of the table.
   */
  readonly indexed?: { readonly where?: string };
  /** With a service and a key, `scan` reads a few rows, which is faster than the index. */
  readonly isReadByKey?: true;
  /** The rows with one `id` follow from the journal of that invocation alone. */
  readonly isOfJournals?: true;
  /** Where another table of a join has `scope` too, the bare name means that of the other. */
  readonly yieldsScope?: true;
  /** Its rows do not hold their scope, so `scan` needs `withScopes` to fill that column. */
  readonly looksUpScope?: true;
  /** The engine makes its rows of those of another table; its own columns have no values. */
  readonly derived?: Derivation;
  /** Pages of rows, read while they are consumed. */
  readonly scan: (
    sources: TableSources,
    filter: ScanFilter,
  ) => AsyncIterable<readonly Scanned[]> | Iterable<readonly Scanned[]>;
}

/** A table with its row type forgotten; only its own functions look at its rows. */
export type AnyTable = Table<never>;

/** Defines a table. */
export function table<Row, Scanned = Row>(definition: Table<Row, Scanned>): AnyTable {
  // Rows are only ever passed from `scan` to the `value` functions of the same table.
  return definition as unknown as AnyTable;
}

/** Fields of a row that a column can show as they are. */
type ShownField<Row> = {
  [Name in keyof Row]: Row[Name] extends Cell ? Name : never;
}[keyof Row];

/**
 * A column in one line: `type name`, what users should know of it, and where its value comes from;
 * without that it is always null.
 */
export type ColumnLine<Row> = readonly [
  head: `${ColumnType} ${string}`,
  description: string,
  value?: ShownField<Row> | ((row: Row, facts: TableFacts) => Cell),
];

/** The value of columns that are always null. */
export const NO_VALUE = (): Cell => undefined;

export function columnsOf<Row>(lines: readonly ColumnLine<Row>[]): readonly Column<Row>[] {
  return lines.map(([head, description, value]) => {
    const [type, name = ""] = head.split(" ") as [ColumnType, string];
    const read = typeof value === "function" ? value : fieldReader<Row>(value);
    return { name, type, description, value: read };
  });
}

function fieldReader<Row>(name: ShownField<Row> | undefined): (row: Row) => Cell {
  return name === undefined ? NO_VALUE : (row) => row[name] as Cell;
}

/** Of all tables whose rows belong to a partition. */
export const PARTITION_KEY = [
  "uint64 partition_key",
  "Number that determines the partition",
] as const;
