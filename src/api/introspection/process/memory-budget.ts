const MIB = 1024 * 1024;
/** What the process may take beside the memory of the engine: code, heap, pages and answers. */
const OVERHEAD_BYTES_MAX = 512 * 1024 * 1024;
/** More than a process can grow between two looks of the watchdog. */
const MARGIN_BYTES = 64 * MIB;
/** What a container leaves to the node, unless it is small. */
const NODE_BYTES = 512 * MIB;
const ENGINE_BYTES = 1024 * MIB;
const INDEX_BYTES = 96 * MIB;
/** An invocation takes about so much in an SQL index that is in memory. */
const ROW_BYTES = 300;
/** Such an index has no file to fall back on, so it gets room for a million invocations. */
const INDEX_IN_MEMORY_BYTES = 1_000_000 * ROW_BYTES;

/** What operators have set. */
export interface MemorySettings {
  readonly engineBytes?: number | undefined;
  readonly indexBytes?: number | undefined;
  /** The memory limit of the container, which counts whatever else is set. */
  readonly limitBytes?: number | undefined;
  /** Contents are encrypted, so the SQL index is in memory. */
  readonly isSecret: boolean;
}

/** The memory of the query process; each of the first three includes the next. */
export interface MemoryBudget {
  /** Beyond it, the watchdog ends the process. */
  readonly processBytesMax: number;
  /** Of all statements and tables together. */
  readonly memoryBytesMax: number;
  /** Of the engine, while no statement runs. */
  readonly indexBytesMax: number;
  /** An SQL index in memory with more rows becomes a file. */
  readonly memoryRowsMax: number;
}

/** Fills in the defaults, and leaves at least half of the engine's memory to statements. */
export function budgetOf(settings: MemorySettings): MemoryBudget {
  const { isSecret, limitBytes = Number.POSITIVE_INFINITY } = settings;
  const engineBytes = Math.min(settings.engineBytes ?? ENGINE_BYTES, engineBytesWithin(limitBytes));
  const fitting = Math.max((limitBytes * 3) / 4, limitBytes - NODE_BYTES);
  const { indexBytes = isSecret ? INDEX_IN_MEMORY_BYTES : INDEX_BYTES } = settings;
  const indexBytesMax = Math.min(indexBytes, Math.floor(engineBytes / 2));
  return {
    processBytesMax: Math.min(engineBytes + OVERHEAD_BYTES_MAX - MARGIN_BYTES, fitting),
    memoryBytesMax: engineBytes,
    indexBytesMax,
    memoryRowsMax: Math.floor(indexBytesMax / ROW_BYTES),
  };
}

/** The most that the engine gets under a container's limit, whatever is configured. */
export function engineBytesWithin(limitBytes = Number.POSITIVE_INFINITY): number {
  return Math.floor(Math.max(limitBytes / 4, limitBytes - OVERHEAD_BYTES_MAX - NODE_BYTES));
}
