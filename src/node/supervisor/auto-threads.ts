import { availableParallelism, totalmem } from "node:os";
import { operatingSystem } from "#async/operating-system";

/** What a machine or container may use. */
export interface MachineSize {
  /** Cores of the process; a limit of its container counts. */
  readonly coreCount: number;
  readonly memoryBytes: number;
}

/** A node takes 60 MB when idle and 200 MB when its caches are full, and needs some for calls. */
const BYTES_PER_NODE = 1024 ** 3;
/** The setting takes no more. */
const NODES_MAX = 64;

export function readMachineSize(): MachineSize {
  const limit = operatingSystem.memoryLimitBytes() ?? Number.POSITIVE_INFINITY;
  return { coreCount: availableParallelism(), memoryBytes: Math.min(limit, totalmem()) };
}

/**
 * How many nodes `worker.threads = "auto"` stands for: one on up to two cores, then four nodes for
 * five cores, since threads of V8 and of the store need the rest. Little memory allows fewer.
 */
export function countAutoThreads({ coreCount, memoryBytes }: MachineSize): number {
  if (coreCount <= 2) return 1;
  const byCores = Math.floor((coreCount * 4) / 5);
  const byMemory = Math.floor(memoryBytes / BYTES_PER_NODE);
  return Math.max(1, Math.min(byCores, byMemory, NODES_MAX));
}
