/**
 * From this much memory on, a node has its full bounds. Each of them fits, and a lower bound would
 * refuse bursts that earlier versions have served.
 */
const FULL_BYTES = 2 * 1024 ** 3;
/** The scale of a node with 512 MiB. With less, the largest messages would not fit the bounds. */
const SCALE_MIN = 1 / 16;

/**
 * Returns the factor, at most 1, by which the default bounds of buffers and queues shrink. It falls
 * faster than the memory, since the node itself needs a fixed part of that.
 *
 * @param memoryBytes the memory of the machine or container, divided by its nodes
 */
export function memoryScaleOf(memoryBytes: number): number {
  return Math.min(1, Math.max(SCALE_MIN, (memoryBytes / FULL_BYTES) ** 2));
}
