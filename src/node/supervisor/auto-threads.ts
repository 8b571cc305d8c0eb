import { availableParallelism, totalmem } from "node:os";
import { operatingSystem } from "#async/operating-system";

/** The CPU and memory that a machine or container may use. */
export interface MachineSize {
  /** The cores available to the process, taking a container's limit into account. */
  readonly coreCount: number;
  readonly memoryBytes: number;
}

/**
 * The memory to plan for each node. A node takes 60 MB when idle and 200 MB when its caches are
 * full, and needs more for calls.
 */
const BYTES_PER_NODE = 1024 ** 3;
/** The largest value that `worker.threads` accepts. */
const NODES_MAX = 64;

export function readMachineSize(): MachineSize {
  const limit = operatingSystem.memoryLimitBytes() ?? Number.POSITIVE_INFINITY;
  return { coreCount: availableParallelism(), memoryBytes: Math.min(limit, totalmem()) };
}

/**
 * Returns the number of nodes for `worker.threads = "auto"`: one on up to two cores, otherwise four
 * nodes per five cores, since the threads of V8 and of the store need the rest. Each node also
 * needs `BYTES_PER_NODE` of memory.
 */
export function autoNodeCount({ coreCount, memoryBytes }: MachineSize): number {
  if (coreCount <= 2) return 1;
  const byCores = Math.floor((coreCount * 4) / 5);
  const byMemory = Math.floor(memoryBytes / BYTES_PER_NODE);
  return Math.max(1, Math.min(byCores, byMemory, NODES_MAX));
}
