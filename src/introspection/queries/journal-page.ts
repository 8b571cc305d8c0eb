/** Entries of journals on their way to the query thread: a few arrays, which are cheap to copy. */
import type { InvocationId } from "#model";
import type { JournalRow } from "#partition";

export interface JournalPage {
  /** Once for all entries in a row that have the same. */
  readonly ids: readonly InvocationId[];
  /** For each entry: the place of its id, its index, its type, and where its body ends. */
  readonly numbers: Uint32Array;
  readonly appendedAtMs: Float64Array;
  /** Empty when no column needs them. */
  readonly bodies: Uint8Array;
}

const NUMBERS = 4;
const EMPTY = new Uint8Array(0);

export function packJournal(rows: readonly JournalRow[], withBodies: boolean): JournalPage {
  const ids: InvocationId[] = [];
  const numbers = new Uint32Array(rows.length * NUMBERS);
  const appendedAtMs = new Float64Array(rows.length);
  const bodies = new Uint8Array(
    withBodies ? rows.reduce((sum, row) => sum + row.body.length, 0) : 0,
  );
  let end = 0;
  for (let at = 0; at < rows.length; at++) {
    const row = rows[at] as JournalRow;
    if (row.invocationId !== ids[ids.length - 1]) ids.push(row.invocationId);
    if (withBodies) {
      bodies.set(row.body, end);
      end += row.body.length;
    }
    numbers[at * NUMBERS] = ids.length - 1;
    numbers[at * NUMBERS + 1] = row.index;
    numbers[at * NUMBERS + 2] = row.type;
    numbers[at * NUMBERS + 3] = end;
    appendedAtMs[at] = row.appendedAtMs;
  }
  return { ids, numbers, appendedAtMs, bodies };
}

export function unpackJournal({ ids, numbers, appendedAtMs, bodies }: JournalPage): JournalRow[] {
  const rows: JournalRow[] = [];
  let start = 0;
  for (let at = 0; at < appendedAtMs.length; at++) {
    const end = numbers[at * NUMBERS + 3] as number;
    rows.push({
      invocationId: ids[numbers[at * NUMBERS] as number] as InvocationId,
      index: numbers[at * NUMBERS + 1] as number,
      type: numbers[at * NUMBERS + 2] as number,
      body: end === start ? EMPTY : bodies.subarray(start, end),
      appendedAtMs: appendedAtMs[at] as number,
    });
    start = end;
  }
  return rows;
}
