/** Reads rows some of which may have megabytes: a page has few of those. */
import type { KeyRange, KeyValueReader, KeyValueRow } from "#engine";
import { keyAfter } from "./keys.ts";

/** Bytes that are read at a time, if rows are as large as those before. */
const PAGE_BYTES = 2 * 1024 * 1024;
const GROWTH = 8;
/** Rows that are read first, before it is known how large they are. */
const FIRST_KEYS = 2;
const FIRST_ROWS = 8;

/** How many rows to read next. Ranges with similar rows share one, and so begin with full pages. */
export class PageSize {
  rows = FIRST_ROWS;
  readonly #rowsMax: number;

  constructor(rowsMax: number) {
    this.#rowsMax = rowsMax;
  }

  /** Takes note of a page. A short last page of a range is no reason to read less. */
  note(count: number, bytes: number): void {
    const wanted = Math.min(Math.max(this.rows, count * GROWTH), this.#rowsMax);
    this.rows = fitting(wanted, count, bytes);
  }
}

export interface RangePaging {
  readonly size: PageSize;
  /** Many large rows may follow small ones, so the engine has to end a page by its bytes. */
  readonly isUneven?: boolean;
}

/** The rows of a range, page by page. */
export async function* readRange(
  reader: KeyValueReader,
  { start: from, end }: KeyRange,
  { size, isUneven = false }: RangePaging,
): AsyncIterable<readonly KeyValueRow[]> {
  const bytesMax = isUneven ? 2 * PAGE_BYTES : Number.POSITIVE_INFINITY;
  for (let start = from; ; ) {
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

/** The rows of those ids that have one, in their order, page by page. */
export async function* readEach(
  reader: KeyValueReader,
  ids: readonly Uint8Array[],
  keyOf: (id: Uint8Array) => Uint8Array,
): AsyncIterable<readonly { readonly id: Uint8Array; readonly value: Uint8Array }[]> {
  for (let start = 0, count = FIRST_KEYS; start < ids.length; ) {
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

/** How many of the wanted rows a page holds, after one with so many rows and bytes. */
function fitting(wanted: number, count: number, bytes: number): number {
  return Math.max(1, Math.min(wanted, Math.floor((PAGE_BYTES * count) / bytes)));
}
