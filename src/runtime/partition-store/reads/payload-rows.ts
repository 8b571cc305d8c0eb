/** Inputs and results of invocations, read without the rest of their journals. */
import { decode } from "#base/wire-codec";
import type { InvocationStatus, JournalEntry } from "#core/model/index";
import { journalChunkCodec, statusCodec } from "#core/records/row-codec";
import type { KeyValueReader } from "#engine";
import { concat, TABLES, tablePrefix } from "../keys.ts";
import { journalEntriesInRow } from "../rows/ended-rows.ts";
import { readRowsByIds } from "./large-rows.ts";

/**
 * An invocation's status, and its input (the first journal entry) if the journal is still stored.
 */
export interface StoredPayloads {
  readonly id: Uint8Array;
  readonly status: InvocationStatus;
  readonly input: JournalEntry | undefined;
}

/** The key suffix, after the id, of a journal's first row. */
const FIRST_ROW = new Uint8Array(4);

/**
 * Yields the first entry in the journal table for each id that has one, in the order of the ids.
 */
export async function* readFirstJournalEntries(
  reader: KeyValueReader,
  partitionId: number,
  ids: readonly Uint8Array[],
): AsyncIterable<readonly [id: Uint8Array, entry: JournalEntry]> {
  const prefix = tablePrefix(partitionId, TABLES.journal);
  for await (const rows of readRowsByIds(reader, ids, (id) => concat(prefix, id, FIRST_ROW))) {
    for (const { id, value } of rows) {
      const [entry] = decode(journalChunkCodec, value).entries;
      if (entry !== undefined) yield [id, entry];
    }
  }
}

/** Yields the payloads of those of the given invocations that exist, in no particular order. */
export async function* readPayloads(
  reader: KeyValueReader,
  partitionId: number,
  ids: readonly Uint8Array[],
): AsyncIterable<StoredPayloads> {
  const prefix = tablePrefix(partitionId, TABLES.invocation);
  for await (const rows of readRowsByIds(reader, ids, (id) => concat(prefix, id))) {
    const apart = new Map<Uint8Array, InvocationStatus>();
    for (const { id, value } of rows) {
      const status = decode(statusCodec, value);
      const [input] = journalEntriesInRow(value);
      if (input === undefined && isJournalRetained(status)) apart.set(id, status);
      else yield { id, status, input };
    }
    for await (const [id, input] of readFirstJournalEntries(reader, partitionId, [
      ...apart.keys(),
    ])) {
      yield { id, status: apart.get(id) as InvocationStatus, input };
      apart.delete(id);
    }
    for (const [id, status] of apart) yield { id, status, input: undefined };
  }
}

/** Whether the invocation's journal, which includes its input, is still stored. */
export function isJournalRetained(status: InvocationStatus): boolean {
  return status.kind !== "completed" || status.journalLength > 0;
}
