const MIB = 1024 * 1024;
/** What the process may take beside the memory of the engine: code, heap, pages and answers. */
const OVERHEAD_BYTES = 512 * MIB;
const ENGINE_BYTES = 1024 * MIB;
const INDEX_BYTES = 96 * MIB;
/** An invocation takes about so much in an SQL index that is in memory. */
const ROW_BYTES = 300;
/** Such an index has no file to fall back on, so it gets room for a million invocations. */
const INDEX_IN_MEMORY_BYTES = 1_000_000 * ROW_BYTES;
/** The node keeps a third of a container's memory for itself, and at most this. */
const NODE_BYTES_MAX = 1024 * MIB;

/** What operators have set, and what the system allows. */
export interface MemorySettings {
  readonly engineBytes?: number | undefined;
  readonly indexBytes?: number | undefined;
  /** As `process.constrainedMemory` has it: without a limit 0, or more than there can be. */
  readonly containerBytes: number;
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

/** Returns the settings, or less where they would leave the node too little of its container. */
export function budgetOf(settings: MemorySettings): MemoryBudget {
  const { engineBytes = ENGINE_BYTES, isSecret } = settings;
  const { indexBytes = isSecret ? INDEX_IN_MEMORY_BYTES : INDEX_BYTES } = settings;
  const containerBytes = settings.containerBytes || Number.POSITIVE_INFINITY;
  const roomBytes = Math.floor(containerBytes - Math.min(containerBytes / 3, NODE_BYTES_MAX));
  const engineRoomBytes = Math.max(roomBytes - OVERHEAD_BYTES, Math.floor(roomBytes / 3));
  const memoryBytesMax = Math.min(engineBytes, engineRoomBytes);
  const indexBytesMax = Math.min(indexBytes, Math.floor(memoryBytesMax / 2));
  return {
    processBytesMax: Math.min(memoryBytesMax + OVERHEAD_BYTES, roomBytes),
    memoryBytesMax,
    indexBytesMax,
    memoryRowsMax: Math.floor(indexBytesMax / ROW_BYTES),
  };
}
