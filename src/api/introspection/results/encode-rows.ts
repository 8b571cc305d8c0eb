import type { ResultColumn } from "../dialect/index.ts";
import type { QueryFormat } from "../queries/worker-protocol.ts";
import { encodeJson } from "./result-json.ts";
import type { RowChunk } from "./row-chunk.ts";

/** Prints an answer in the form that was asked for, in pieces. */
export async function* encodeRows(
  chunks: AsyncIterable<RowChunk>,
  columns: readonly ResultColumn[],
  format: QueryFormat,
): AsyncGenerator<Uint8Array> {
  if (format === "json") return yield* encodeJson(chunks, columns);
  // Its library takes some 50 ms to load, and few ask for it.
  const { encodeArrow } = await import("./result-arrow.ts");
  yield* encodeArrow(chunks, columns);
}
