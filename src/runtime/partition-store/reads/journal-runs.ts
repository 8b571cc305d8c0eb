/** Reads journals in their encoded form, for bulk readers that decode them in another thread. */
import { ByteReader } from "#base/byte-reader";
import { decode, encodeToSharedChunk } from "#base/wire-codec";
import { INVOCATION_ID_BYTES, type InvocationId, type JournalEntry } from "#core/model/index";
import { journalChunkCodec, statusCodec } from "#core/records/row-codec";
import type { KeyValueReader, KeyValueRow } from "#engine";
import {
  concat,
  invocationKey,
  numberOfInvocationKey,
  prefixEnd,
  scopePrefix,
  TABLE_PREFIX_BYTES,
  TABLES,
  tablePrefix,
} from "../keys.ts";
import { statusEndOffset, statusInRow } from "../rows/ended-rows.ts";
import { AdaptivePageSize, readRangeInPages } from "./large-rows.ts";

/** Consecutive entries of one journal, in their encoded form. */
export interface StoredJournalRun {
  /** The 24 bytes of the invocation's id. */
  readonly id: Uint8Array;
  /** Index of the first entry. */
  readonly first: number;
  readonly count: number;
  /** The entries, encoded. */
  readonly chunk: Uint8Array;
  /** The invocation's scope, if the reader has requested scopes. */
  readonly scope?: string | undefined;
}

/** Selects the journals to read. Without an id and a scope, it selects all. */
export interface JournalScanOptions {
  readonly id?: InvocationId | undefined;
  /**
   * Selects the journals with this scope's partition key. Other scopes may share that key, so check
   * the `scope` of each result.
   */
  readonly scope?: string | undefined;
  readonly withScopes?: boolean | undefined;
  readonly sizes: JournalScanPageSizes;
}

const PAGE_ROWS_MAX = 1_000;

/**
 * The adaptive page sizes of a journal scan. Partitions have similar rows, so their scans share one
 * instance.
 */
export class JournalScanPageSizes {
  readonly journals = new AdaptivePageSize(PAGE_ROWS_MAX);
  readonly statuses = new AdaptivePageSize(PAGE_ROWS_MAX);
}

export function decodeJournalRun({ chunk }: StoredJournalRun): readonly JournalEntry[] {
  return decode(journalChunkCodec, chunk).entries;
}

export function encodeJournalRun(
  id: Uint8Array,
  first: number,
  entries: readonly JournalEntry[],
): StoredJournalRun {
  return {
    id,
    first,
    count: entries.length,
    chunk: encodeToSharedChunk(journalChunkCodec, { entries }),
  };
}

/**
 * Yields the selected journals in pages of runs (encoded ranges of entries). The runs of one
 * journal are consecutive and in order.
 */
export async function* readStoredJournalRuns(
  reader: KeyValueReader,
  partitionId: number,
  { id, scope, withScopes = scope !== undefined, sizes }: JournalScanOptions,
): AsyncIterable<readonly StoredJournalRun[]> {
  const statuses = tablePrefix(partitionId, TABLES.invocation);
  let start = tablePrefix(partitionId, TABLES.journal);
  if (id !== undefined) {
    const key = invocationKey(statuses, id);
    const value = await reader.get(key);
    const inside = value === undefined ? [] : runsBehindStatuses([{ key, value }], withScopes);
    if (inside.length > 0) return yield inside;
    start = invocationKey(start, id);
  } else if (scope !== undefined) start = scopePrefix(start, scope);
  const paging = { size: sizes.journals, isUneven: true };
  for await (const rows of readRangeInPages(reader, { start, end: prefixEnd(start) }, paging)) {
    const runs = rows.map(({ key, value }) => runIn(key, numberOfInvocationKey(key), value));
    yield withScopes ? await addScopes(reader, statuses, runs) : runs;
  }
  if (id !== undefined) return;
  const first = scope === undefined ? statuses : scopePrefix(statuses, scope);
  const range = { start: first, end: prefixEnd(first) };
  for await (const rows of readRangeInPages(reader, range, { size: sizes.statuses })) {
    yield runsBehindStatuses(rows, withScopes);
  }
}

/**
 * Invocation statuses to fetch per read. It is small because each row costs a request if the leader
 * is on another node.
 */
const STATUSES_PER_READ = 64;

async function addScopes(
  reader: KeyValueReader,
  statuses: Uint8Array,
  runs: readonly StoredJournalRun[],
): Promise<readonly StoredJournalRun[]> {
  const firsts = runs.filter((run, at) => at === 0 || run.first === 0);
  const scopes = new Map<StoredJournalRun, string | undefined>();
  for (let at = 0; at < firsts.length; at += STATUSES_PER_READ) {
    const some = firsts.slice(at, at + STATUSES_PER_READ);
    const rows = await reader.getMany(some.map(({ id }) => concat(statuses, id)));
    for (const [i, run] of some.entries()) scopes.set(run, rows[i] && scopeIn(rows[i]));
  }
  let scope: string | undefined;
  return runs.map((run) => {
    if (scopes.has(run)) scope = scopes.get(run);
    return { ...run, scope };
  });
}

function scopeIn(row: Uint8Array): string | undefined {
  return decode(statusCodec, statusInRow(row)).metadata.target.scope;
}

function runsBehindStatuses(
  rows: readonly KeyValueRow[],
  withScopes: boolean,
): readonly StoredJournalRun[] {
  const runs: StoredJournalRun[] = [];
  for (const { key, value } of rows) {
    const end = statusEndOffset(value);
    if (end >= value.length) continue;
    const run = runIn(key, 0, value.subarray(end));
    runs.push(withScopes ? { ...run, scope: scopeIn(value) } : run);
  }
  return runs;
}

function runIn(key: Uint8Array, first: number, chunk: Uint8Array): StoredJournalRun {
  const reader = new ByteReader(chunk);
  let count = 0;
  // Count the entries without decoding them: each top-level field of the encoded chunk is one
  // entry.
  for (reader.enter(); reader.hasMore; count++) reader.skip(reader.readTag());
  const id = key.subarray(TABLE_PREFIX_BYTES, TABLE_PREFIX_BYTES + INVOCATION_ID_BYTES);
  return { id, first, count, chunk };
}
