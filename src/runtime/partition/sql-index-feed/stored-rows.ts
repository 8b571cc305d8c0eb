import { decode } from "#base/wire-codec";
import type { Future } from "#core/model/index";
import { isEncodedStatusSuspended, statusCodec } from "#core/records/row-codec";
import {
  journalEntriesInRow,
  type PartitionTables,
  rowHasJournal,
  type StoredInvocation,
} from "#runtime/partition-store/index";
import { AwaitKindSearch } from "./awaited.ts";
import { appendInputToStatus, encodeIndexRow, WHOLE_ROW_BYTES_MAX } from "./index-rows.ts";

/**
 * An invocation read from the store for the SQL index: its encoded status, optionally followed by
 * its input, and what it waits for.
 */
export interface StoredIndexRow extends Omit<StoredInvocation, "row"> {
  /** The `AWAIT_KIND_BITS` flags of a suspended invocation; 0 for any other. */
  readonly awaits: number;
}

/** Selects what the SQL index needs besides statuses. */
export interface StoredIndexRowOptions {
  readonly withInputs: boolean;
}

type Page = readonly StoredIndexRow[];

/** A page, whose journals are read together, ends at this many rows or at `PAGE_BYTES`. */
const PAGE_ROWS = 1_000;
const PAGE_BYTES = 1024 * 1024;
const JOURNALS_AT_ONCE = 64;
/** Number of rows that are looked up by id at a time. */
const SOME_ROWS = 256;

/** Yields all invocations of a partition, with what they wait for. Reads one page ahead. */
export async function* readStoredIndexRows(
  tables: PartitionTables,
  wanted: StoredIndexRowOptions,
): AsyncIterable<Page> {
  let [page, bytes]: [StoredInvocation[], number] = [[], 0];
  let ahead: Promise<Page> = Promise.resolve([]);
  try {
    for await (const stored of tables.storedInvocations()) {
      bytes += stored.row.length;
      if (page.push(stored) < PAGE_ROWS && bytes < PAGE_BYTES) continue;
      const before = await ahead;
      ahead = complete(tables, page, wanted);
      // The promise is awaited later; an early failure must not be an unhandled rejection.
      ahead.catch(() => undefined);
      [page, bytes] = [[], 0];
      yield before;
    }
    yield await ahead;
    yield await complete(tables, page, wanted);
  } finally {
    // Finish the pending read, because a caller that stops early closes the store.
    await ahead.catch(() => undefined);
  }
}

/**
 * Yields, in pages, the stored invocations with these ids, with what they wait for. Skips ids that
 * do not exist.
 */
export async function* readStoredIndexRowsById(
  tables: PartitionTables,
  ids: readonly Uint8Array[],
  wanted: StoredIndexRowOptions,
): AsyncIterable<Page> {
  for (let start = 0; start < ids.length; start += SOME_ROWS) {
    const rows = await tables.someInvocations(ids.slice(start, start + SOME_ROWS));
    yield await complete(tables, rows, wanted);
  }
}

async function complete(
  tables: PartitionTables,
  rows: readonly StoredInvocation[],
  { withInputs }: StoredIndexRowOptions,
): Promise<Page> {
  const lacking = withInputs ? rows.filter(({ row }) => !rowHasJournal(row)) : [];
  const apart = new Map(lacking.map(({ id, row }) => [id, row]));
  for await (const [id, input] of tables.firstEntries([...apart.keys()])) {
    apart.set(id, appendInputToStatus(apart.get(id) as Uint8Array, input));
  }
  const awaits = new Map<Uint8Array, number>();
  const suspended = rows.filter(({ status }) => isEncodedStatusSuspended(status));
  for (let start = 0; start < suspended.length; start += JOURNALS_AT_ONCE) {
    const reads = suspended.slice(start, start + JOURNALS_AT_ONCE).map(async (row) => {
      const status = decode(statusCodec, row.status);
      if (status.kind !== "suspended") return;
      awaits.set(row.id, await readAwaitKindBits(tables, row.id, status.awaiting));
    });
    await Promise.all(reads);
  }
  return rows.map(({ id, row }) => {
    return { id, status: shortened(apart.get(id) ?? row), awaits: awaits.get(id) ?? 0 };
  });
}

function shortened(row: Uint8Array): Uint8Array {
  if (row.length <= WHOLE_ROW_BYTES_MAX) return row;
  return encodeIndexRow(decode(statusCodec, row), journalEntriesInRow(row)[0]);
}

/**
 * Returns the `AWAIT_KIND_BITS` flags of an invocation, from its stored journal. `id` is its
 * 24-byte id.
 */
export async function readAwaitKindBits(
  tables: PartitionTables,
  id: Uint8Array,
  future: Future,
): Promise<number> {
  const search = new AwaitKindSearch(future);
  if (search.isOver) return search.bits;
  for await (const entry of tables.latestEntries(id)) {
    search.add(entry);
    if (search.isOver) break;
  }
  return search.bits;
}
