/**
 * Reads journals for views and monitors. A journal may have gigabytes, so they get it page by page,
 * and keep no payloads.
 */
import { StepReader } from "#core/journal/index";
import { type InvocationId, type JournalEntry, journalSizeOf } from "#core/model/index";
import type { PartitionState } from "#core/state-machine/index";
import type { InspectedPartition } from "./inspectors.ts";

/** The most entries in a page. Parsing them takes a few milliseconds. */
const PAGE_ENTRIES = 1_000;
/** A page ends once its entries have this many bytes. */
const PAGE_BYTES = 1024 * 1024;
/**
 * Journal entries to read before first yielding to the event loop. The number is small, since one
 * list view reads a hundred journals.
 */
const FREE_ENTRIES = 50;

type JournalSource = Pick<InspectedPartition, "read">;
/** Lets the event loop run. */
type Pause = () => Promise<void>;

function selectPage(state: PartitionState, id: InvocationId, from: number, end: number) {
  if (from >= end) return [];
  const pageEnd = Math.min(end, from + PAGE_ENTRIES);
  return state.journals.select(id, { from, end: pageEnd, bytesMax: PAGE_BYTES });
}

/**
 * Yields the entries `from` to `end` of a journal in pages.
 * @param incarnation identifies the invocation among those with the same id; reading ends early if
 *   its journal is removed
 */
export async function* readJournalPages(
  partition: JournalSource,
  range: {
    readonly id: InvocationId;
    readonly incarnation: number;
    readonly from: number;
    readonly end: number;
  },
  pause: Pause,
): AsyncGenerator<readonly JournalEntry[]> {
  const { id, incarnation, end } = range;
  for (let { from } = range; from < end;) {
    if (from > range.from) await pause();
    const page = await partition.read((state) => {
      const status = state.invocations.get(id);
      if (status?.metadata.incarnation !== incarnation) return [];
      return selectPage(state, id, from, Math.min(end, journalSizeOf(status).length));
    });
    if (page.length === 0) return;
    from += page.length;
    yield page;
  }
}

/**
 * Caches journal outlines (summaries without payloads). The weak key is the journal's notification
 * map in the store, so both leave memory together. Journals without notifications share one map, so
 * they use the invocation's metadata as key.
 */
const outlines = new WeakMap<object, StepReader>();

/** Adds at most one page to a journal's outline. */
function extendOutline(state: PartitionState, id: InvocationId, countMax: number) {
  const status = state.invocations.get(id);
  const length = status === undefined ? 0 : journalSizeOf(status).length;
  if (status === undefined || length === 0) return { outline: new StepReader(id), isWhole: true };
  const { notifications } = state.journals.index(id);
  const key = notifications.size > 0 ? notifications : status.metadata;
  const outline = outlines.get(key) ?? new StepReader(id);
  outlines.set(key, outline);
  const from = outline.length;
  const page = selectPage(state, id, from, Math.min(length, from + countMax));
  for (const entry of page) {
    const step = outline.add(entry);
    if (step !== undefined) step.input = undefined;
  }
  return { outline, isWhole: page.length === 0 || outline.length >= length };
}

/**
 * Returns a journal's outline: its open steps without their payloads, and the positions of its
 * commands. The outline is cached, and later calls read only new entries. Call `readJournalOutline`
 * first, or all pages of a long journal are in memory at once.
 */
export function journalOutlineOf(state: PartitionState, id: InvocationId): StepReader {
  for (;;) {
    const { outline, isWhole } = extendOutline(state, id, PAGE_ENTRIES);
    if (isWhole) return outline;
  }
}

/** Like `journalOutlineOf`, but pauses between pages. */
export async function readJournalOutline(
  partition: JournalSource,
  id: InvocationId,
  pause: Pause,
): Promise<StepReader> {
  for (let countMax = FREE_ENTRIES; ; countMax = PAGE_ENTRIES) {
    const { outline, isWhole } = await partition.read((state) =>
      extendOutline(state, id, countMax),
    );
    if (isWhole) return outline;
    await pause();
  }
}
