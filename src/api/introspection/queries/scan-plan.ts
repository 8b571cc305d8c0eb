import { assertPresent } from "#base/assert";
import { parseInvocationId, parseQueueNumber } from "#core/model/index";
import type { ScanFilter } from "#runtime/partition/index";
import { TABLES } from "../catalogue.ts";
import type { ColumnEquality, TableReads } from "../dialect/index.ts";
import type { JournalEntryFilter } from "../journal-decoder.ts";
import type { AnyTable, PushdownColumns } from "../table.ts";
import { sysJournal } from "../tables/sys-journal.ts";
import { limitSlotsTable } from "../tables/sys-limits.ts";
import { sysRules } from "../tables/sys-rules.ts";
import { INFORMATION_TABLES, pausedQueuesTable } from "./information-schema.ts";

/** Describes the rows and columns to read from one table. */
export interface TableScan {
  readonly table: string;
  /** Names of the columns that are read, in the order of the table; at least one. */
  readonly columns: readonly string[];
  /** Each filter is scanned separately. `id IN (…)` and `scope IN (…)` produce several. */
  readonly filters: readonly ScanFilter[];
  /** The scan may stop after this many rows. If undefined, it reads all rows. */
  readonly rowsMax: number | undefined;
  /** The numeric ids of the queues whose rows are needed, or undefined for all queues. */
  readonly queueNumbers: readonly bigint[] | undefined;
  /** The journal entries that are needed. Set only for a scan of the journal table. */
  readonly entries?: JournalEntryFilter;
}

/** The longest `IN` list that is split into point reads. The engine filters by a longer list. */
const POINT_READS_MAX = 1_000;
const WHOLE = { filters: [{}], rowsMax: undefined, queueNumbers: undefined } as const;

/** Finds a table that a statement may read, by its name in the engine. */
export function tableNamed(name: string): AnyTable {
  const table = TABLES.get(name) ?? INFORMATION_TABLES.get(name);
  return assertPresent(table, "statements are translated for tables of the catalogue");
}

/** Returns the table that the scan actually reads, which for a derived table is its source. */
export function sourceTableOf(scan: TableScan): AnyTable {
  const table = tableNamed(scan.table);
  return table.derived?.source ?? table;
}

export function scannedColumnsOf(scan: TableScan): AnyTable["columns"] {
  return sourceTableOf(scan).columns.filter(({ name }) => scan.columns.includes(name));
}

/** Plans what has to be read for a statement: tables, columns, filters, limits. */
export function planScans(readings: readonly TableReads[]): readonly TableScan[] {
  const byTable = Map.groupBy(readings, ({ table }) => table);
  const scans = [...byTable.values()].map(planTable);
  if (!scans.some(({ table }) => TABLES.get(table)?.derived?.needsRules)) return scans;
  const slots = scans.some(({ table }) => TABLES.get(table)?.derived?.needsSlots);
  const rules = [sysRules, pausedQueuesTable, ...(slots ? [limitSlotsTable] : [])].map(
    ({ name: table, columns }) => {
      return { table, columns: columns.map(({ name }) => name), ...WHOLE };
    },
  );
  const others = scans.filter(({ table }) => rules.every((needed) => needed.table !== table));
  return [...rules, ...others];
}

function planTable(readings: readonly TableReads[]): TableScan {
  // Push conditions down only if the statement refers to the table once. Several references share
  // one scan, which must return the rows for all of them.
  const [first, ...others] = readings;
  const demands = first !== undefined && others.length === 0 ? first : ANY_ROW;
  const { equalities, rowsMax } = demands;
  const table = tableNamed(first?.table ?? "");
  const { name, columns, pushed, derived } = table;
  const withScopes = table.looksUpScope && readings.some((each) => each.columns.has("scope"));
  const rows = {
    filters: filtersOf(pushed, equalities, withScopes ? { withScopes } : {}),
    queueNumbers: queueNumbersOf(pushed, equalities),
    ...(table === sysJournal && { entries: entriesOf(demands) }),
  };
  if (derived !== undefined) {
    const all = derived.source.columns.map((column) => column.name);
    return { table: name, columns: all, ...rows, rowsMax: undefined };
  }
  const wanted = columns.filter((column) => readings.some((each) => each.columns.has(column.name)));
  const cheapest = table === sysJournal ? "index" : "id";
  const least = columns.find((column) => column.name === cheapest) ?? columns[0];
  const read = wanted.length === 0 && least !== undefined ? [least] : wanted;
  return { table: name, columns: read.map((column) => column.name), ...rows, rowsMax };
}

const ANY_ROW = { equalities: [], ranges: [], rowsMax: undefined };

function entriesOf({
  equalities,
  ranges,
}: Omit<TableReads, "table" | "columns">): JournalEntryFilter {
  const indexes = ranges.filter(({ column }) => column === "index");
  return {
    indexMin: indexes.reduce((most, { min }) => Math.max(most, min), 0),
    indexMax: indexes.reduce((least, { max }) => Math.min(least, max), Infinity),
    types: equalities.find(({ column }) => column === "entry_type")?.values,
  };
}

/** Returns the numbers of the queues to which the conditions restrict the rows, if any. */
function queueNumbersOf(
  { queueId }: PushdownColumns,
  equalities: readonly ColumnEquality[],
): readonly bigint[] | undefined {
  const ids = equalities.find(({ column }) => column === queueId)?.values;
  return ids?.map(parseQueueNumber).filter((number) => number !== undefined);
}

/** Returns scan filters that together cover every row that meets all the equalities. */
function filtersOf(
  pushed: PushdownColumns,
  equalities: readonly ColumnEquality[],
  common: ScanFilter,
): readonly ScanFilter[] {
  let filter = common;
  let scopes: readonly string[] | undefined;
  let ids: readonly string[] | undefined;
  for (const { column, values } of equalities) {
    const [value] = values;
    if (column === pushed.invocationId) ids ??= values;
    else if (column === pushed.canonicalId) ids ??= values.map((id) => id.replace(/_\d+$/, ""));
    else if (column === pushed.scope) scopes ??= [...new Set(values)];
    else if (values.length !== 1 || value === undefined) continue;
    else if (column === pushed.service) filter = { ...filter, service: value };
    else if (column === pushed.serviceKey) filter = { ...filter, serviceKey: value };
    else if (column === pushed.stream) filter = { ...filter, stream: value };
    else if (column === pushed.lockName) {
      const [service = "", ...key] = value.split("/");
      filter = { ...filter, service, serviceKey: key.join("/") };
    }
  }
  if (ids === undefined || ids.length > POINT_READS_MAX) {
    if (scopes === undefined || scopes.length > POINT_READS_MAX) return [filter];
    return scopes.map((scope) => ({ ...filter, scope }));
  }
  return [...new Set(ids)].flatMap((id) => {
    const parsed = parseInvocationId(id);
    // An id that does not parse matches no row.
    return parsed.ok ? [{ ...filter, invocationId: parsed.value }] : [];
  });
}
