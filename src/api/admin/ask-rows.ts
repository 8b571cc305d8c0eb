import { ByteGatherer } from "#base/byte-gatherer";
import { decodeJson } from "#base/json-bytes";
import type { QueryRows } from "#runtime/replay-check/index";
import type { QueryRunner } from "./admin-services.ts";

/** Returns a function that runs SQL and returns the rows, for the node's own checks. */
export function createRowQuery(runner: QueryRunner, signal: AbortSignal): QueryRows {
  return async <T>(query: string): Promise<readonly T[]> => {
    const answer = new ByteGatherer();
    const { chunks } = await runner.query(query, "json", { signal });
    for await (const chunk of chunks) answer.add(chunk);
    return decodeJson<{ readonly rows: readonly T[] }>(answer.take()).rows;
  };
}
