/** Work on long journals, in turns of the event loop that are short enough for calls. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { type StepReader, stepsIn } from "#core/journal/index";
import type { InvocationId, JournalEntry } from "#core/model/index";

/** Entries or steps; they take a few milliseconds. */
const TURN_ITEMS = 1_000;
/** Read without waiting for a turn; a list does that for up to a hundred journals. */
const FREE_ENTRIES = 50;

/** @param countOf how many entries or steps an item stands for */
export async function* inTurns<T>(
  items: readonly T[],
  countOf: (item: T) => number = () => 1,
): AsyncGenerator<readonly T[]> {
  let [start, count] = [0, 0];
  for (const [at, item] of items.entries()) {
    count += countOf(item);
    if (count < TURN_ITEMS) continue;
    yield items.slice(start, at + 1);
    [start, count] = [at + 1, 0];
    await nextTurn();
  }
  yield items.slice(start);
}

/** As `stepsIn`, which afterwards has to read only the entries that have come meanwhile. */
export async function stepsInTurns(
  id: InvocationId,
  entries: readonly JournalEntry[],
): Promise<StepReader> {
  const reader = stepsIn(id, entries, FREE_ENTRIES);
  // Other questions may take the same reader further meanwhile.
  while (reader.length < entries.length) {
    await nextTurn();
    reader.readOn(entries, TURN_ITEMS);
  }
  return reader;
}
