import type { ResultColumn } from "../dialect/index.ts";
import type { QueryFormat } from "../queries/worker-protocol.ts";
import { encodeJson } from "./result-json.ts";
import type { RowChunk } from "./row-chunk.ts";

/** Encodes a query's result in the requested format, in pieces. */
export async function* encodeRows(
  chunks: AsyncIterable<RowChunk>,
  columns: readonly ResultColumn[],
  format: QueryFormat,
): AsyncGenerator<Uint8Array> {
  if (format === "json") return yield* encodeJson(chunks, columns);
  // The Arrow library takes about 50 ms to load, and few clients request that format.
  const { encodeArrow } = await import("./result-arrow.ts");
  yield* encodeArrow(chunks, columns);
}
