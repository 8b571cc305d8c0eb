/** Splits a reader's work on many items into short turns of the event loop, so that calls go on. */
import { setImmediate as nextTurn } from "node:timers/promises";

/**
 * A slice is bounded by time, since the cost of an item is unknown: while V8 marks the heap, the
 * same work takes many times as long.
 */
const SLICE_MS = 5;

export async function forEachInSlices<T>(
  items: Iterable<T>,
  visit: (item: T) => void,
): Promise<void> {
  let endMs = performance.now() + SLICE_MS;
  for (const item of items) {
    visit(item);
    if (performance.now() < endMs) continue;
    await nextTurn();
    endMs = performance.now() + SLICE_MS;
  }
}

export async function mapInSlices<T, Result>(
  items: Iterable<T>,
  convert: (item: T) => Result,
): Promise<Result[]> {
  const results: Result[] = [];
  await forEachInSlices(items, (item) => results.push(convert(item)));
  return results;
}

export async function filterInSlices<T>(
  items: Iterable<T>,
  isKept: (item: T) => boolean,
): Promise<T[]> {
  const kept: T[] = [];
  await forEachInSlices(items, (item) => isKept(item) && kept.push(item));
  return kept;
}
