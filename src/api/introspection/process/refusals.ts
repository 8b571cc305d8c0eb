/** The errors that clients receive when a request reaches a limit. */
import { operatingSystem } from "#async/operating-system";
import { QueryError, sqlError } from "../query-error.ts";
import { engineBytesMaxInContainer } from "./memory-budget.ts";

/** The progress of building the SQL index. */
export interface IndexingProgress {
  readonly part: number;
  /**
   * The number of rows indexed so far. Omitted for restricted access tokens, because it includes
   * rows that they may not see.
   */
  readonly rows: number | undefined;
}

export const QUERY_CANCELLED_ERROR = new QueryError("QUERY_FAILED", "The query was cancelled");
export const QUERY_UNAVAILABLE_ERROR = new QueryError(
  "QUERY_UNAVAILABLE",
  "Query service not available",
);
export const QUERY_STALLED_ERROR = exhausted(
  "the query kept all others waiting, and was cancelled; ask for smaller values",
);

/** True if the error is the engine's out-of-memory error. */
export function isOutOfMemoryError(error: unknown): boolean {
  return /^(?:Error: )?(?:[\w ]+: )*Out of Memory/.test(`${error}`);
}

export function queryTimeoutError(timeoutMs: number): QueryError {
  const setting = `admin.query-engine.timeout is ${timeoutMs / 1_000} s`;
  return exhausted(`the query took too long and was cancelled (${setting})`);
}

export function queryMemoryError(memoryBytesMax: number): QueryError {
  const isLowered = memoryBytesMax >= engineBytesMaxInContainer(operatingSystem.memoryLimitBytes());
  const cause = isLowered
    ? "the container's memory limit leaves"
    : "admin.query-engine.memory-size is";
  const setting = `${cause} ${Math.ceil(memoryBytesMax / 2 ** 20)} MiB`;
  return exhausted(`the query needs more memory than all queries may use (${setting})`);
}

export function queueTimeoutError(timeoutMs: number): QueryError {
  const setting = `admin.query-engine.timeout is ${timeoutMs / 1_000} s`;
  return new QueryError("TOO_MANY_REQUESTS", `The query waited too long for others (${setting})`);
}

export function stillIndexingError({ part, rows }: IndexingProgress): QueryError {
  const progress = ` (${Math.floor(part * 100)} %${rows === undefined ? "" : `, ${rows} rows`})`;
  return exhausted(`Invocations are being indexed for SQL${progress}; ask again in a minute`);
}

function exhausted(detail: string): QueryError {
  return sqlError("QUERY_FAILED", `Resources exhausted: ${detail}`);
}
