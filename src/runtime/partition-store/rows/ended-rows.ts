/**
 * The row format of ended invocations. If the journal is short, it follows the status in the same
 * row, which makes writing both 25% cheaper. Other journals are in the journal table.
 */
import { ByteReader } from "#base/byte-reader";
import { type Codec, decode, encodeToSharedChunk } from "#base/wire-codec";
import type { InvocationStatus, JournalEntry } from "#core/model/index";
import { type JournalChunk, journalChunkCodec, statusCodec } from "#core/records/row-codec";
import type { KeyValueReader } from "#engine";
import {
  concat,
  numberOfInvocationKey,
  prefixEnd,
  TABLE_PREFIX_BYTES,
  TABLES,
  tablePrefix,
} from "../keys.ts";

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

export function encodeStatusWithJournal(
  status: InvocationStatus,
  entries: readonly JournalEntry[],
): Uint8Array {
  return encodeToSharedChunk(endedRowCodec as Codec<EndedRow>, { status, entries });
}

/** Returns the encoded status from an invocation's row. */
export function statusInRow(row: Uint8Array): Uint8Array {
  const end = statusEndOffset(row);
  return end === row.length ? row : row.subarray(0, end);
}

/**
 * Returns the journal from an invocation's row, or nothing if the journal is in the journal table.
 */
export function journalEntriesInRow(row: Uint8Array): readonly JournalEntry[] {
  const end = statusEndOffset(row);
  return end === row.length ? [] : decode(journalChunkCodec, row.subarray(end)).entries;
}

/** Whether an invocation's row contains a journal after its status. */
export function rowHasJournal(row: Uint8Array): boolean {
  return statusEndOffset(row) < row.length;
}

/** Returns the offset in an invocation's row at which the status ends and the journal begins. */
export function statusEndOffset(row: Uint8Array): number {
  const reader = new ByteReader(row);
  const length = reader.readVarint();
  return reader.position + length;
}

/** Consecutive entries of a journal. */
export interface JournalRun extends JournalChunk {
  /** The 24 bytes of the invocation's id. */
  readonly id: Uint8Array;
  /** Index of the first entry. */
  readonly first: number;
}

/**
 * Reads a partition's journals in id order, from both tables that store them. `only` selects one
 * id.
 */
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
      const entries = journalEntriesInRow(value);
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
    // Close the engine's iterator even if the caller stops early.
    await runs.return();
  }
}

/**
 * Yields the journal table's rows with the key prefix `start`, each as a run of consecutive
 * entries.
 */
async function* readRuns(
  reader: KeyValueReader,
  start: Uint8Array,
): AsyncGenerator<JournalRun, void> {
  for await (const { key, value } of reader.iterate({ start, end: prefixEnd(start) })) {
    const id = key.subarray(TABLE_PREFIX_BYTES, TABLE_PREFIX_BYTES + ID_BYTES);
    yield {
      id,
      first: numberOfInvocationKey(key),
      entries: decode(journalChunkCodec, value).entries,
    };
  }
}
