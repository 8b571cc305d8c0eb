/**
 * Processes long journals in chunks, and yields to the event loop between chunks so that calls are
 * not delayed.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { cachedStepReaderOf, type StepReader } from "#core/journal/index";
import type { InvocationId, JournalEntry } from "#core/model/index";

/** Entries or steps per chunk. A chunk takes a few milliseconds. */
const CHUNK_ITEMS = 1_000;
/**
 * Entries that are read before the first yield. The number is small, since a list reads up to a
 * hundred journals.
 */
const FREE_ENTRIES = 50;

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

/**
 * Reads a journal's steps in chunks. A later call of `cachedStepReaderOf` then has to read only the
 * entries that were added since.
 */
export async function readStepsInChunks(
  id: InvocationId,
  entries: readonly JournalEntry[],
): Promise<StepReader> {
  const reader = cachedStepReaderOf(id, entries, FREE_ENTRIES);
  // Other queries may advance the same reader while this loop yields.
  while (reader.length < entries.length) {
    await nextTurn();
    reader.readOn(entries, CHUNK_ITEMS);
  }
  return reader;
}
