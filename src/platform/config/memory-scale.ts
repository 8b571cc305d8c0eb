/**
 * The memory for which a node's default bounds are made. All its buffers and queues together take
 * about half of it when they are full.
 */
const FULL_BYTES = 8 * 1024 ** 3;
/** The scale of a node with 512 MiB. With less, the largest messages would not fit the bounds. */
const SCALE_MIN = 1 / 16;

/**
 * Returns the factor, at most 1, by which the default bounds of buffers and queues shrink.
 *
 * @param memoryBytes the memory of the machine or container, divided by its nodes
 */
export function memoryScaleOf(memoryBytes: number): number {
  return Math.min(1, Math.max(SCALE_MIN, memoryBytes / FULL_BYTES));
}
