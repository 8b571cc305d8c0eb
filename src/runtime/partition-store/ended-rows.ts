/**
 * Rows of invocations that have ended. One that was short keeps its journal behind its status, in
 * the same row: written together they cost a fourth less. Others have theirs in the table of
 * journals.
 */
import { ByteReader } from "#base/byte-reader";
import { type Codec, decode, encodeShared } from "#base/wire-codec";
import type { InvocationStatus, JournalEntry } from "#core/model/index";
import { type JournalChunk, journalChunkCodec, statusCodec } from "#core/records/row-codec";
import type { KeyValueReader } from "#engine";
import { concat, numberOfKey, prefixEnd, TABLE_PREFIX_BYTES, TABLES, tablePrefix } from "./keys.ts";

const ID_BYTES = 24;

interface EndedRow extends JournalChunk {
  readonly status: InvocationStatus;
}

const endedRowCodec: Pick<Codec<EndedRow>, "write"> = {
  write: (writer, row) => {
    statusCodec.write(writer, row.status);
    journalChunkCodec.write(writer, row);
  },
};

export function encodeEndedRow(
  status: InvocationStatus,
  entries: readonly JournalEntry[],
): Uint8Array {
  return encodeShared(endedRowCodec as Codec<EndedRow>, { status, entries });
}

/** The status in the row of an invocation, as it is stored. */
export function statusIn(row: Uint8Array): Uint8Array {
  const end = statusEnd(row);
  return end === row.length ? row : row.subarray(0, end);
}

/** The journal in the row of an invocation; empty if it is elsewhere. */
export function entriesIn(row: Uint8Array): readonly JournalEntry[] {
  const end = statusEnd(row);
  return end === row.length ? [] : decode(journalChunkCodec, row.subarray(end)).entries;
}

/** Whether the row of an invocation has more than its status. */
export function hasEntries(row: Uint8Array): boolean {
  return statusEnd(row) < row.length;
}

/** Where the journal begins in the row of an invocation. */
export function statusEnd(row: Uint8Array): number {
  const reader = new ByteReader(row);
  const length = reader.readVarint();
  return reader.position + length;
}

/** Consecutive entries of a journal. */
export interface JournalRun extends JournalChunk {
  /** The 24 bytes of the invocation's id. */
  readonly id: Uint8Array;
  /** Index of the first. */
  readonly first: number;
}

/** Journals of a partition in the order of their ids, wherever they are stored: all, or one. */
export async function* readJournals(
  reader: KeyValueReader,
  partitionId: number,
  only: Uint8Array = new Uint8Array(0),
): AsyncIterable<JournalRun> {
  const start = (table: number) => concat(tablePrefix(partitionId, table), only);
  const runs = readRuns(reader, start(TABLES.journal));
  try {
    let next = await runs.next();
    const first = start(TABLES.invocation);
    for await (const { key, value } of reader.iterate({ start: first, end: prefixEnd(first) })) {
      const entries = entriesIn(value);
      if (entries.length === 0) continue;
      const id = key.subarray(TABLE_PREFIX_BYTES);
      while (next.done !== true && Buffer.compare(next.value.id, id) < 0) {
        yield next.value;
        next = await runs.next();
      }
      yield { id, first: 0, entries };
    }
    for (; next.done !== true; next = await runs.next()) yield next.value;
  } finally {
    // The caller may stop early, and leave an iterator of the engine open.
    await runs.return();
  }
}

/** Those in the table of journals. */
async function* readRuns(
  reader: KeyValueReader,
  start: Uint8Array,
): AsyncGenerator<JournalRun, void> {
  for await (const { key, value } of reader.iterate({ start, end: prefixEnd(start) })) {
    const id = key.subarray(TABLE_PREFIX_BYTES, TABLE_PREFIX_BYTES + ID_BYTES);
    yield { id, first: numberOfKey(key), entries: decode(journalChunkCodec, value).entries };
  }
}
