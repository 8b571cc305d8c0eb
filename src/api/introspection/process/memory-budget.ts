const MIB = 1024 * 1024;
/** Memory that the process may use in addition to the engine's: code, heap, pages and responses. */
const OVERHEAD_BYTES_MAX = 512 * 1024 * 1024;
/**
 * A safety margin below the memory limit. It is more than the query process can grow between two
 * checks of the watchdog.
 */
const MARGIN_BYTES = 64 * MIB;
/** Memory of a container that is reserved for the node, unless the container is small. */
const NODE_BYTES = 512 * MIB;
const ENGINE_BYTES = 1024 * MIB;
const INDEX_BYTES = 96 * MIB;
/** Approximate size of one invocation in an in-memory SQL index. */
const ROW_BYTES = 300;
/**
 * Default memory for an SQL index that has no file to spill to: enough for a million invocations.
 */
const INDEX_IN_MEMORY_BYTES = 1_000_000 * ROW_BYTES;

/** The memory settings that the operator has configured. */
export interface QueryMemorySettings {
  readonly engineBytes?: number | undefined;
  readonly indexBytes?: number | undefined;
  /** The memory limit of the container. It applies regardless of the other settings. */
  readonly limitBytes?: number | undefined;
  /** The number of nodes in the container. The default is 1. */
  readonly nodeCount?: number | undefined;
  /** True if stored data is encrypted, in which case the SQL index is kept in memory. */
  readonly isSecret: boolean;
}

/**
 * Memory limits of the query process. They nest: the process's limit includes DuckDB's, which
 * includes the SQL index's.
 */
export interface QueryMemoryBudget {
  /** The watchdog kills the process when it uses more than this. */
  readonly processBytesMax: number;
  /** The limit that the process shares with the nodes. Undefined outside a container. */
  readonly container: { readonly limitBytes: number; readonly nodeCount: number } | undefined;
  /** The engine's limit for all statements and tables together. */
  readonly memoryBytesMax: number;
  /** DuckDB's memory limit while no statement runs. */
  readonly indexBytesMax: number;
  /** An in-memory SQL index moves to a file when it has more rows than this. */
  readonly memoryRowsMax: number;
}

/** Fills in the defaults, and leaves at least half of the engine's memory to statements. */
export function queryMemoryBudgetOf(settings: QueryMemorySettings): QueryMemoryBudget {
  const { isSecret, nodeCount = 1, limitBytes = Number.POSITIVE_INFINITY } = settings;
  const engineBytes = Math.min(
    settings.engineBytes ?? ENGINE_BYTES,
    engineBytesMaxInContainer(limitBytes),
  );
  const fitting = Math.max((limitBytes * 3) / 4, limitBytes - NODE_BYTES);
  const { indexBytes = isSecret ? INDEX_IN_MEMORY_BYTES : INDEX_BYTES } = settings;
  const indexBytesMax = Math.min(indexBytes, Math.floor(engineBytes / 2));
  return {
    processBytesMax: Math.min(engineBytes + OVERHEAD_BYTES_MAX - MARGIN_BYTES, fitting),
    container: Number.isFinite(limitBytes) ? { limitBytes, nodeCount } : undefined,
    memoryBytesMax: engineBytes,
    indexBytesMax,
    memoryRowsMax: Math.floor(indexBytesMax / ROW_BYTES),
  };
}

/**
 * Returns the most memory, in bytes, that DuckDB may use under a container's limit, whatever is
 * configured.
 */
export function engineBytesMaxInContainer(limitBytes = Number.POSITIVE_INFINITY): number {
  return Math.floor(Math.max(limitBytes / 4, limitBytes - OVERHEAD_BYTES_MAX - NODE_BYTES));
}
