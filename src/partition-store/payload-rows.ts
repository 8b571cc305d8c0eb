/** Inputs and results of invocations, read without the rest of their journals. */
import { decode } from "#base/wire-codec";
import type { KeyValueReader } from "#engine";
import type { InvocationStatus, JournalEntry } from "#model";
import { journalChunkCodec, statusCodec } from "#records/row-codec";
import { entriesIn } from "./ended-rows.ts";
import { concat, TABLES, tablePrefix } from "./keys.ts";

/** An invocation with the first entry of its journal, if that is kept. */
export interface StoredPayloads {
  readonly id: Uint8Array;
  readonly status: InvocationStatus;
  readonly input: JournalEntry | undefined;
}

/** Rows that are read first, before it is known how large they are. */
const FIRST_ROWS = 2;
const GROWTH = 8;
/** Bytes that are read at a time, if rows are as large as those before. */
const PAGE_BYTES = 2 * 1024 * 1024;
/** What follows the id in the key of the first row of a journal. */
const FIRST_ROW = new Uint8Array(4);

/** For each id, in their order, the first entry that the table of journals has. */
export async function* readFirstEntries(
  reader: KeyValueReader,
  partitionId: number,
  ids: readonly Uint8Array[],
): AsyncIterable<readonly [id: Uint8Array, entry: JournalEntry]> {
  const prefix = tablePrefix(partitionId, TABLES.journal);
  for await (const [id, row] of readEach(reader, ids, (id) => concat(prefix, id, FIRST_ROW))) {
    const [entry] = decode(journalChunkCodec, row).entries;
    if (entry !== undefined) yield [id, entry];
  }
}

/** Those of some invocations that there are, in no particular order. */
export async function* readPayloads(
  reader: KeyValueReader,
  partitionId: number,
  ids: readonly Uint8Array[],
): AsyncIterable<StoredPayloads> {
  const prefix = tablePrefix(partitionId, TABLES.invocation);
  for await (const [id, row] of readEach(reader, ids, (id) => concat(prefix, id))) {
    const status = decode(statusCodec, row);
    let [input] = entriesIn(row);
    if (input === undefined && keepsJournal(status)) {
      for await (const [, entry] of readFirstEntries(reader, partitionId, [id])) input = entry;
    }
    yield { id, status, input };
  }
}

/** False once the journal is removed, and the input with it. */
export function keepsJournal(status: InvocationStatus): boolean {
  return status.kind !== "completed" || status.journalLength > 0;
}

/** Rows some of which may have megabytes: few of those are read at a time. */
async function* readEach(
  reader: KeyValueReader,
  ids: readonly Uint8Array[],
  keyOf: (id: Uint8Array) => Uint8Array,
): AsyncIterable<readonly [id: Uint8Array, row: Uint8Array]> {
  for (let start = 0, count = FIRST_ROWS; start < ids.length; ) {
    const some = ids.slice(start, start + count);
    const rows = await reader.getMany(some.map(keyOf));
    let bytes = 1;
    for (const [index, id] of some.entries()) {
      const row = rows[index];
      bytes += row?.length ?? 0;
      if (row !== undefined) yield [id, row];
    }
    start += count;
    count = Math.max(1, Math.min(count * GROWTH, Math.floor((PAGE_BYTES * count) / bytes)));
  }
}
