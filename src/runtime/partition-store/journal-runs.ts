/** Journals as they are stored, for readers that take many and decode them in another thread. */
import { ByteReader } from "#base/byte-reader";
import { decode, encodeShared } from "#base/wire-codec";
import { INVOCATION_ID_BYTES, type InvocationId, type JournalEntry } from "#core/model/index";
import { journalChunkCodec } from "#core/records/row-codec";
import type { KeyValueReader, KeyValueRow } from "#engine";
import { statusEnd } from "./ended-rows.ts";
import {
  invocationKey,
  numberOfKey,
  prefixEnd,
  TABLE_PREFIX_BYTES,
  TABLES,
  tablePrefix,
} from "./keys.ts";
import { PageSize, readRange } from "./large-rows.ts";

/** Consecutive entries of a journal. */
export interface StoredRun {
  /** The 24 bytes of the invocation's id. */
  readonly id: Uint8Array;
  /** Index of the first entry. */
  readonly first: number;
  readonly count: number;
  /** The entries, encoded. */
  readonly chunk: Uint8Array;
}

const PAGE_ROWS_MAX = 1_000;

/** What a scan has learned about the sizes of rows. Partitions are alike, so one serves all. */
export class RunPageSizes {
  readonly journals = new PageSize(PAGE_ROWS_MAX);
  readonly statuses = new PageSize(PAGE_ROWS_MAX);
}

export function entriesOfRun({ chunk }: StoredRun): readonly JournalEntry[] {
  return decode(journalChunkCodec, chunk).entries;
}

export function runOf(id: Uint8Array, first: number, entries: readonly JournalEntry[]): StoredRun {
  return { id, first, count: entries.length, chunk: encodeShared(journalChunkCodec, { entries }) };
}

/** One journal or all, in pages. The runs of a journal follow each other, in their order. */
export async function* readStoredRuns(
  reader: KeyValueReader,
  partitionId: number,
  { id, sizes }: { readonly id: InvocationId | undefined; readonly sizes: RunPageSizes },
): AsyncIterable<readonly StoredRun[]> {
  const statuses = tablePrefix(partitionId, TABLES.invocation);
  let start = tablePrefix(partitionId, TABLES.journal);
  if (id !== undefined) {
    const key = invocationKey(statuses, id);
    const value = await reader.get(key);
    const inside = value === undefined ? [] : runsBehindStatuses([{ key, value }]);
    if (inside.length > 0) return yield inside;
    start = invocationKey(start, id);
  }
  const paging = { size: sizes.journals, isUneven: true };
  for await (const rows of readRange(reader, { start, end: prefixEnd(start) }, paging)) {
    yield rows.map(({ key, value }) => runIn(key, numberOfKey(key), value));
  }
  if (id !== undefined) return;
  const range = { start: statuses, end: prefixEnd(statuses) };
  for await (const rows of readRange(reader, range, { size: sizes.statuses })) {
    yield runsBehindStatuses(rows);
  }
}

function runsBehindStatuses(rows: readonly KeyValueRow[]): readonly StoredRun[] {
  const runs: StoredRun[] = [];
  for (const { key, value } of rows) {
    const end = statusEnd(value);
    if (end < value.length) runs.push(runIn(key, 0, value.subarray(end)));
  }
  return runs;
}

function runIn(key: Uint8Array, first: number, chunk: Uint8Array): StoredRun {
  const reader = new ByteReader(chunk);
  let count = 0;
  // Each field of a chunk is an entry.
  for (reader.enter(); reader.hasMore; count++) reader.skip(reader.readTag());
  const id = key.subarray(TABLE_PREFIX_BYTES, TABLE_PREFIX_BYTES + INVOCATION_ID_BYTES);
  return { id, first, count, chunk };
}
