import type { DuckDBBlobValue, DuckDBDataChunk, DuckDBValue } from "@duckdb/node-api";

/**
 * A value of the engine. What does not come from there may be cheaper: text as UTF-8, bytes as they
 * are, a timestamp as milliseconds, a number in the place of a bigint, and undefined for null.
 */
export type ResultValue = DuckDBValue | Uint8Array | undefined;

/** Some rows of an answer, by column: of the engine, or made without it. */
export type RowChunk = readonly (readonly ResultValue[])[];

/** Characters and bytes of values after which a chunk ends. */
const CHUNK_SIZE = 1_000_000;
/** What an item of a list counts for, beside its own size. */
const ITEM_SIZE = 8;

/** The rows of the engine in pieces: it may have two thousand of a megabyte each. */
export function* chunksIn(rows: DuckDBDataChunk): Iterable<RowChunk> {
  const { rowCount, columnCount } = rows;
  const vectors = Array.from({ length: columnCount }, (_none, at) => rows.getColumnVector(at));
  for (let row = 0; row < rowCount; ) {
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
  if (isBinary(value)) return bytesIn(value).length;
  const items: readonly ResultValue[] = "items" in value ? value.items : [];
  return items.reduce((sum: number, item) => sum + ITEM_SIZE + sizeOf(item), 1);
}

export function isBinary(value: ResultValue): value is Uint8Array | DuckDBBlobValue {
  if (typeof value !== "object" || value === null) return false;
  return value instanceof Uint8Array || "bytes" in value;
}

export function bytesIn(value: Uint8Array | DuckDBBlobValue): Uint8Array {
  return value instanceof Uint8Array ? value : value.bytes;
}

export function isNull(value: ResultValue): value is null | undefined {
  return value === null || value === undefined;
}
