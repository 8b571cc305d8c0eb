import type { ScanFilter } from "#runtime/partition/index";
import { TABLES } from "../catalogue.ts";
import {
  type ColumnEquality,
  conjuncts,
  integerLiteralValue,
  isPlainSelect,
  type Query,
  type Select,
  type SelectItem,
} from "../dialect/index.ts";
import { toEngineValue } from "../results/engine-value.ts";
import type { ResultValue, RowChunk } from "../results/row-chunk.ts";
import { tryDecodeUtf8 } from "../results/utf8-text.ts";
import { type AnyTable, type Cell, type ColumnType, hasServiceAndKey } from "../table.ts";
import { sysJournal } from "../tables/sys-journal.ts";
import type { TableScan } from "./scan-plan.ts";
import type { PreparedStatement } from "./statement.ts";

/**
 * The plan of a statement that selects rows by id or key. The store serves it without the engine.
 */
export interface PointReadPlan {
  readonly scan: TableScan;
  /** For each result column, its position among the columns that the scan reads. */
  readonly resultColumns: readonly { readonly position: number; readonly type: ColumnType }[];
  /** Equality conditions: the column at each position must have exactly one of the values. */
  readonly conditions: readonly {
    readonly position: number;
    readonly values: ReadonlySet<unknown>;
  }[];
  readonly rowsMax: number;
}

/**
 * Returns a plan if the statement only selects columns, either of journals, or of rows given by id
 * or by service and key.
 */
export function planPointRead({
  query,
  reading,
  scans,
  isExplained,
}: PreparedStatement): PointReadPlan | undefined {
  const { expressions, body, orderBy, limit, offset } = query;
  const [scan, ...others] = scans;
  if (isExplained || scan === undefined || others.length > 0) return undefined;
  if (expressions.length > 0 || offset !== undefined) return undefined;
  if (body.kind !== "select" || !isPlainSelect(body)) return undefined;
  const rowsMax = limit === undefined ? Number.POSITIVE_INFINITY : integerLiteralValue(limit);
  const [from] = body.from;
  const isAlone = body.from.length === 1 && from?.kind === "table" && !from.alias?.columns.length;
  if (rowsMax === undefined || !isAlone) return undefined;
  const table = TABLES.get(scan.table);
  if (table === undefined || table.derived !== undefined) return undefined;
  const items = itemsOf(body.items, table);
  const { equalities = [], ranges = [] } = reading.tables[0] ?? {};
  const isJournal = table === sysJournal;
  // Conditions on the `index` column need no SQL engine, since the journal decoder applies them
  // itself.
  const indexes = ranges.filter(({ column }) => isJournal && column === "index");
  if (conjuncts(body.where).length !== equalities.length + indexes.length) return undefined;
  const isNamed = areNamed(scan.filters, table);
  if (items === undefined || !(isNamed || isJournal)) return undefined;
  const read = readOf(table, scan, { items, equalities, rowsMax });
  if (orderBy.length === 0) return read;
  const isOneJournal = isJournal && isNamed && scan.filters.length <= 1;
  return isOneJournal ? inOrder(read, body, orderBy) : undefined;
}

/**
 * The most entries that are buffered from the end of a journal to return them in descending order.
 */
const LAST_ENTRIES_MAX = 100_000;

/**
 * Returns the plan for reading one journal in the requested order, or undefined if a point read
 * cannot produce that order.
 */
function inOrder(
  read: PointReadPlan,
  { items, where }: Select,
  [order, ...others]: Query["orderBy"],
): PointReadPlan | undefined {
  const { expression, isDescending } = order ?? {};
  const isByIndex = expression?.kind === "column" && expression.names.at(-1) === "index";
  // In `ORDER BY`, an alias named `index` takes precedence over the column.
  const isOther = items.some((item) => item.kind === "expression" && item.alias === "index");
  if (!isByIndex || isOther || others.length > 0) return undefined;
  if (isDescending !== true) return read;
  const { scan, rowsMax: lastCount } = read;
  if (conjuncts(where).length > 1 || lastCount > LAST_ENTRIES_MAX) return undefined;
  return scan.entries && { ...read, scan: { ...scan, entries: { ...scan.entries, lastCount } } };
}

function readOf(
  table: AnyTable,
  scan: TableScan,
  {
    items,
    equalities,
    rowsMax,
  }: {
    readonly items: readonly string[];
    readonly equalities: readonly ColumnEquality[];
    readonly rowsMax: number;
  },
): PointReadPlan {
  const positionOf = (name: string): number => scan.columns.indexOf(name);
  const typeOf = (name: string): ColumnType =>
    table.columns.find((column) => column.name === name)?.type ?? "text";
  return {
    scan,
    resultColumns: items.map((name) => ({ position: positionOf(name), type: typeOf(name) })),
    conditions: equalities.map(({ column, values }) => ({
      position: positionOf(column),
      values: new Set(values),
    })),
    rowsMax,
  };
}

/**
 * True if every filter has an invocation id or, for tables outside the SQL index, a service and a
 * key.
 */
function areNamed(filters: readonly ScanFilter[], table: AnyTable): boolean {
  return filters.every(
    (filter) =>
      filter.invocationId !== undefined ||
      (table.indexed === undefined && hasServiceAndKey(filter)),
  );
}

/**
 * Returns the names of the selected columns, or undefined if the select list has a computed
 * expression.
 */
function itemsOf(items: readonly SelectItem[], table: AnyTable): readonly string[] | undefined {
  const names: string[] = [];
  for (const item of items) {
    if (item.kind === "star") names.push(...table.columns.map(({ name }) => name));
    else if (item.expression.kind !== "column") return undefined;
    else names.push(item.expression.names.at(-1) ?? "");
  }
  return names;
}

/** Returns the rows of a page that meet the conditions, or undefined if there are none. */
export function filterAndProjectRows(
  { resultColumns, conditions }: PointReadPlan,
  columns: readonly (readonly Cell[])[],
  rowsMax: number,
): RowChunk | undefined {
  const all = columns[0] ?? [];
  const isKept = (row: number): boolean =>
    conditions.every(({ position, values }) => values.has(textOf(columns[position]?.[row])));
  const rows: number[] = [];
  for (let row = 0; row < all.length && rows.length < rowsMax; row++) {
    if (isKept(row)) rows.push(row);
  }
  if (rows.length === 0) return undefined;
  return resultColumns.map(({ position, type }) => {
    const cells = columns[position];
    const isWhole = cells !== undefined && rows.length === all.length;
    const kept = isWhole ? cells : rows.map((row) => cells?.[row]);
    // Only durations and lists have to be converted to DuckDB's representation. The result encoders
    // accept other values as they are.
    if (type !== "duration" && !type.endsWith("list")) return kept as readonly ResultValue[];
    return kept.map((cell) => toEngineValue(cell, type));
  });
}

function textOf(cell: Cell): Cell {
  return cell instanceof Uint8Array ? tryDecodeUtf8(cell) : cell;
}
