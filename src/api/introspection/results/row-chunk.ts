import type { DuckDBBlobValue, DuckDBDataChunk, DuckDBValue } from "@duckdb/node-api";

/**
 * A value in a query result. Values that bypass DuckDB may use cheaper forms than DuckDB's: UTF-8
 * bytes for text, raw bytes for binary, milliseconds for a timestamp, a number for a bigint, and
 * undefined for null.
 */
export type ResultValue = DuckDBValue | Uint8Array | undefined;

/** A batch of result rows, by column. */
export type RowChunk = readonly (readonly ResultValue[])[];

/** A chunk ends once its values add up to this many characters and bytes. */
const CHUNK_SIZE = 1_000_000;
/** The overhead that is counted for each item of a list. */
const ITEM_SIZE = 8;

/**
 * Splits a DuckDB result chunk into chunks of bounded size, since it may hold 2,000 rows of a
 * megabyte each.
 */
export function* splitEngineChunk(rows: DuckDBDataChunk): Iterable<RowChunk> {
  const { rowCount, columnCount } = rows;
  const vectors = Array.from({ length: columnCount }, (_none, at) => rows.getColumnVector(at));
  for (let row = 0; row < rowCount;) {
    const columns = vectors.map((): ResultValue[] => []);
    for (let size = 0; size < CHUNK_SIZE && row < rowCount; row++) {
      for (let index = 0; index < columnCount; index++) {
        const value = vectors[index]?.getItem(row);
        size += sizeOf(value);
        columns[index]?.push(value);
      }
    }
    yield columns;
  }
}

function sizeOf(value: ResultValue): number {
  if (typeof value === "string") return value.length;
  if (typeof value !== "object" || value === null) return 1;
  if (isBlobValue(value)) return blobBytesOf(value).length;
  const items: readonly ResultValue[] = "items" in value ? value.items : [];
  return items.reduce((sum: number, item) => sum + ITEM_SIZE + sizeOf(item), 1);
}

export function isBlobValue(value: ResultValue): value is Uint8Array | DuckDBBlobValue {
  if (typeof value !== "object" || value === null) return false;
  return value instanceof Uint8Array || "bytes" in value;
}

export function blobBytesOf(value: Uint8Array | DuckDBBlobValue): Uint8Array {
  return value instanceof Uint8Array ? value : value.bytes;
}

export function isNull(value: ResultValue): value is null | undefined {
  return value === null || value === undefined;
}
