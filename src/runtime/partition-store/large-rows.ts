/** Reads rows some of which may have megabytes: a page has few of those. */
import type { KeyRange, KeyValueReader, KeyValueRow } from "#engine";
import { keyAfter } from "./keys.ts";

/** Bytes that are read at a time, if rows are as large as those before. */
const PAGE_BYTES = 2 * 1024 * 1024;
const GROWTH = 8;
/** Rows that are read first, before it is known how large they are. */
const FIRST_KEYS = 2;
const FIRST_ROWS = 8;

export interface RangePaging {
  readonly rowsMax: number;
  /** Many large rows may follow small ones, so the engine has to end a page by its bytes. */
  readonly isUneven?: boolean;
}

/** The rows of a range, page by page. */
export async function* readRange(
  reader: KeyValueReader,
  { start: from, end }: KeyRange,
  { rowsMax, isUneven = false }: RangePaging,
): AsyncIterable<readonly KeyValueRow[]> {
  const bytesMax = isUneven ? 2 * PAGE_BYTES : Number.POSITIVE_INFINITY;
  for (let start = from, limit = FIRST_ROWS; ; ) {
    const rows = await reader.scan({ start, end }, isUneven ? { limit, bytesMax } : { limit });
    const last = rows.at(-1);
    if (last === undefined) return;
    yield rows;
    const bytes = bytesOf(rows);
    if (rows.length < limit && bytes < bytesMax) return;
    start = keyAfter(last.key);
    limit = Math.min(nextCount(rows.length, bytes), rowsMax);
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
    count = nextCount(count, bytesOf(rows));
  }
}

function bytesOf(rows: readonly { readonly value: Uint8Array }[]): number {
  return rows.reduce((sum, { value }) => sum + value.length, 0);
}

/** Rows of the page after one with so many rows and bytes. */
function nextCount(count: number, bytes: number): number {
  return Math.max(1, Math.min(count * GROWTH, Math.floor((PAGE_BYTES * count) / bytes)));
}
