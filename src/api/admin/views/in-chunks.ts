/**
 * Processes long journals in chunks, and yields to the event loop between chunks so that calls are
 * not delayed.
 */
import { setImmediate as nextTurn } from "node:timers/promises";

/** Entries or steps per chunk. A chunk takes a few milliseconds. */
const CHUNK_ITEMS = 1_000;

/**
 * Yields the items in chunks, and lets the event loop run between chunks.
 *
 * @param countOf returns the number of journal entries or steps in an item
 */
export async function* inChunks<T>(
  items: readonly T[],
  countOf: (item: T) => number = () => 1,
): AsyncGenerator<readonly T[]> {
  let [start, count] = [0, 0];
  for (const [at, item] of items.entries()) {
    count += countOf(item);
    if (count < CHUNK_ITEMS) continue;
    yield items.slice(start, at + 1);
    [start, count] = [at + 1, 0];
    await nextTurn();
  }
  yield items.slice(start);
}
