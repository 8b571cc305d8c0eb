import type { ScanFilter } from "#runtime/partition/index";
import {
  type AnyTable,
  type Cell,
  type Column,
  NO_VALUE,
  type TableContext,
  type TableSources,
} from "../table.ts";

/**
 * The number of scans that run concurrently. It is higher for reads by invocation id, which return
 * one row each, than for other scans, which may be large.
 */
const POINT_READS_AT_ONCE = 100;
const SCANS_AT_ONCE = 8;

/** Yields, page by page, the rows of a table that pass any of the filters. */
export async function* scanTablePages(
  table: AnyTable,
  sources: TableSources,
  filters: readonly ScanFilter[],
): AsyncGenerator<readonly never[]> {
  const [first] = filters;
  if (first !== undefined && filters.length === 1) {
    yield* table.scan(sources, first);
    return;
  }
  // Reads by invocation id are one scan per id. Start many at once, since the store batches
  // concurrent reads.
  const arePoints = table.indexed !== undefined && first?.invocationId !== undefined;
  const atOnce = arePoints ? POINT_READS_AT_ONCE : SCANS_AT_ONCE;
  for (let start = 0; start < filters.length; start += atOnce) {
    const some = filters.slice(start, start + atOnce);
    yield* inTurn(some.map((filter) => scanTablePages(table, sources, [filter])));
  }
}

/**
 * Starts the scans concurrently, and yields their pages in order. Scans that have only one page are
 * merged into one page.
 */
async function* inTurn<Row>(
  scans: readonly AsyncGenerator<readonly Row[]>[],
): AsyncGenerator<readonly Row[]> {
  try {
    const firsts = await Promise.all(scans.map((scan) => scan.next()));
    let rows: readonly Row[] = [];
    for (const [index, scan] of scans.entries()) {
      rows = rows.concat(firsts[index]?.value ?? []);
      for await (const page of scan) {
        yield rows;
        rows = page;
      }
    }
    yield rows;
  } finally {
    await Promise.all(scans.map((scan) => scan.return(undefined)));
  }
}

/** Converts rows into one array of values per column. */
export function toColumnValues(
  columns: readonly Column<never>[],
  rows: readonly never[],
  tableContext: TableContext,
): readonly Cell[][] {
  return columns.map(({ value }) => {
    const cells = new Array<Cell>(rows.length).fill(undefined);
    if (value === NO_VALUE) return cells;
    for (let at = 0; at < rows.length; at++) cells[at] = value(rows[at] as never, tableContext);
    return cells;
  });
}
