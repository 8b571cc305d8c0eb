/** How much memory the query process may take, so that it fits into a container beside the node. */

/** What the process may take beside the memory of the engine: code, heap, pages and answers. */
const OVERHEAD_BYTES_MAX = 512 * 1024 * 1024;
/** More than a process can grow between two looks of the watchdog. */
const MARGIN_BYTES = 64 * 1024 * 1024;
/** What is left to the node, unless the container is small. */
const NODE_BYTES = 512 * 1024 * 1024;

/** The most that the engine gets under a container's limit, whatever is configured. */
export function engineBytesWithin(limitBytes = Number.POSITIVE_INFINITY): number {
  return Math.floor(Math.max(limitBytes / 4, limitBytes - OVERHEAD_BYTES_MAX - NODE_BYTES));
}

/** The size at which the watchdog ends the process. */
export function processBytesMax(
  engineBytes: number,
  limitBytes = Number.POSITIVE_INFINITY,
): number {
  const fitting = Math.max((limitBytes * 3) / 4, limitBytes - NODE_BYTES);
  return Math.min(engineBytes + OVERHEAD_BYTES_MAX - MARGIN_BYTES, fitting);
}
