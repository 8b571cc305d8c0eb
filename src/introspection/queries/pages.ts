import type { ScanFilter } from "#partition";
import type { AnyTable, Cell, Column, TableFacts, TableSources } from "../table.ts";

const SMALL_PAGE_ROWS = 100;
const POINT_READS_AT_ONCE = 100;

/** Rows of a table that pass one of several filters, some at a time. */
export async function* pagesOf(
  table: AnyTable,
  sources: TableSources,
  filters: readonly ScanFilter[],
): AsyncGenerator<readonly never[]> {
  const [first] = filters;
  if (first !== undefined && filters.length === 1) {
    yield* table.scan(sources, first);
    return;
  }
  // Each id is a scan of its own. Those of invocations ask for one row, and the store reads what is
  // asked for at the same time at once.
  const atOnce = table.mirrored === undefined ? 1 : POINT_READS_AT_ONCE;
  let rows: never[] = [];
  for (let start = 0; start < filters.length; start += atOnce) {
    const found = filters.slice(start, start + atOnce).map(async (filter) => {
      const own: never[] = [];
      for await (const page of table.scan(sources, filter)) own.push(...page);
      return own;
    });
    for (const own of await Promise.all(found)) rows.push(...own);
    if (rows.length < SMALL_PAGE_ROWS) continue;
    yield rows;
    rows = [];
  }
  if (rows.length > 0) yield rows;
}

/** The values of rows, by column. */
export function cellsOf(
  columns: readonly Column<never>[],
  rows: readonly never[],
  facts: TableFacts,
): readonly Cell[][] {
  return columns.map(({ value, type }) =>
    rows.map((row) => {
      const cell = value(row, facts);
      return type === "bytes" && cell !== undefined ? copyOf(cell as Uint8Array) : cell;
    }),
  );
}

/** Sending a view would send the whole buffer behind it. */
function copyOf(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes);
}
