import { once } from "node:events";
import process from "node:process";
import { createContext, Script } from "node:vm";
import { Worker } from "node:worker_threads";
import type { ClientVisibility } from "#security/permissions/view";
import { QueryError, type QueryFailure } from "../query-error.ts";
import { type PreparedStatement, prepareStatement } from "./statement.ts";

/** A statement that takes longer than this to translate moves to a separate thread. */
const TURN_MS = 100;
const HEAP_MIB_MAX = 256;
/** The script of the worker thread. In the bundle, it is next to the file of the query process. */
const THREAD = `./statement-thread${import.meta.url.endsWith(".ts") ? ".ts" : ".mjs"}`;
const CALL = new Script("read()");
const context = createContext();

/**
 * Calls `prepareStatement` without blocking other requests for long. Each level of a nested
 * statement may double the work of translating it.
 */
export async function prepareStatementAsync(
  text: string,
  view: ClientVisibility,
  signal: AbortSignal,
): Promise<PreparedStatement> {
  const given = [text, Date.now(), view] as const;
  const startMs = cpuMs();
  // If the translation times out only because a busy machine gave the process little CPU, retry on
  // this thread. A worker thread would just add load.
  for (let timeout = TURN_MS; cpuMs() - startMs < TURN_MS / 2; timeout *= 2) {
    context["read"] = () => prepareStatement(...given);
    try {
      return CALL.runInContext(context, { timeout }) as PreparedStatement;
    } catch (error) {
      if (codeOf(error) !== "ERR_SCRIPT_EXECUTION_TIMEOUT") throw error;
    } finally {
      context["read"] = undefined;
    }
  }
  const thread = new Worker(new URL(THREAD, import.meta.url), {
    workerData: given,
    resourceLimits: { maxOldGenerationSizeMb: HEAP_MIB_MAX },
  });
  try {
    const [read] = (await once(thread, "message", { signal })) as [
      PreparedStatement | QueryFailure,
    ];
    if ("code" in read) throw new QueryError(read.code, read.message);
    return read;
  } catch (error) {
    throw codeOf(error) === "ERR_WORKER_OUT_OF_MEMORY" ? TOO_NESTED : error;
  } finally {
    thread.on("error", () => undefined);
    await thread.terminate();
  }
}

const TOO_NESTED = new QueryError(
  "QUERY_INVALID",
  "The statement is too large or too deeply nested to be translated; ask in parts",
);

/** Returns the CPU time of this thread alone. The engine's threads work for other requests. */
function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

function codeOf(error: unknown): unknown {
  return (error as { readonly code?: unknown }).code;
}
