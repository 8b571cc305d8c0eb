/** Reads rows in pages whose length adapts to the rows' size, since some rows have megabytes. */
import type { KeyRange, KeyValueReader, KeyValueRow } from "#engine";
import { keyAfter } from "../keys.ts";

/** Target size of a page, assuming that rows are as large as those of the previous page. */
const PAGE_BYTES = 2 * 1024 * 1024;
const GROWTH = 8;
/** Length of the first page, before the size of rows is known. */
const FIRST_KEYS = 2;
const FIRST_ROWS = 8;

/**
 * How many rows the next page of a scan reads; the number adapts to the size of the rows. Scans of
 * similar rows share one instance, so that a later scan need not start with small pages.
 */
export class AdaptivePageSize {
  rows: number;
  readonly pageBytes: number;
  readonly #rowsMax: number;

  constructor(rowsMax: number, firstRows = FIRST_ROWS, pageBytes = PAGE_BYTES) {
    this.rows = firstRows;
    this.#rowsMax = rowsMax;
    this.pageBytes = pageBytes;
  }

  /** Adapts to a page that was read. A short last page of a range does not reduce the size. */
  note(count: number, bytes: number): void {
    const wanted = Math.min(Math.max(this.rows, count * GROWTH), this.#rowsMax);
    this.rows = fitting(wanted, count, bytes, this.pageBytes);
  }
}

export interface RangePaging {
  readonly size: AdaptivePageSize;
  /**
   * True if many large rows may follow small ones, so that the engine must also bound a page by
   * bytes.
   */
  readonly isUneven?: boolean;
}

/** The rows of a range, page by page. */
export async function* readRangeInPages(
  reader: KeyValueReader,
  { start: from, end }: KeyRange,
  { size, isUneven = false }: RangePaging,
): AsyncIterable<readonly KeyValueRow[]> {
  const bytesMax = isUneven ? 2 * size.pageBytes : Number.POSITIVE_INFINITY;
  for (let start = from; ;) {
    const limit = size.rows;
    const rows = await reader.scan({ start, end }, isUneven ? { limit, bytesMax } : { limit });
    const last = rows.at(-1);
    if (last === undefined) return;
    yield rows;
    const bytes = bytesOf(rows);
    size.note(rows.length, bytes);
    if (rows.length < limit && bytes < bytesMax) return;
    start = keyAfter(last.key);
  }
}

/** Yields the rows for the given ids, in the same order, page by page. Skips ids without a row. */
export async function* readRowsByIds(
  reader: KeyValueReader,
  ids: readonly Uint8Array[],
  keyOf: (id: Uint8Array) => Uint8Array,
): AsyncIterable<readonly { readonly id: Uint8Array; readonly value: Uint8Array }[]> {
  for (let start = 0, count = FIRST_KEYS; start < ids.length;) {
    const some = ids.slice(start, start + count);
    const values = await reader.getMany(some.map(keyOf));
    const rows = some.flatMap((id, index) => {
      const value = values[index];
      return value === undefined ? [] : [{ id, value }];
    });
    yield rows;
    start += count;
    count = fitting(count * GROWTH, count, bytesOf(rows));
  }
}

function bytesOf(rows: readonly { readonly value: Uint8Array }[]): number {
  return rows.reduce((sum, { value }) => sum + value.length, 0);
}

/**
 * Returns how many of the wanted rows fit into a page, given the previous page's rows and bytes.
 */
function fitting(wanted: number, count: number, bytes: number, pageBytes = PAGE_BYTES): number {
  return Math.max(1, Math.min(wanted, Math.floor((pageBytes * count) / bytes)));
}
