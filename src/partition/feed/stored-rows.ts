import { decode } from "#base/wire-codec";
import type { Future } from "#model";
import {
  entriesIn,
  hasEntries,
  type PartitionTables,
  type StoredInvocation,
} from "#partition-store";
import { isSuspended, statusCodec } from "#records/row-codec";
import { AwaitedSearch } from "./awaited.ts";
import { encodeToldRow, WHOLE_ROW_BYTES_MAX } from "./told-rows.ts";

/** An invocation as a copy gets it, with its input and what it waits for. */
export interface StoredRow extends Omit<StoredInvocation, "row"> {
  /** Bits of `AWAITED`. */
  readonly awaits: number;
}

/** Rows whose journals are read at a time. */
const PAGE_ROWS = 64;
/** Rows that are read at a time by their ids. */
const SOME_ROWS = 256;

/** All invocations of a partition, with what they wait for. */
export async function* readStoredRows(tables: PartitionTables): AsyncIterable<StoredRow> {
  let page: StoredInvocation[] = [];
  const read = () => complete(tables, page);
  for await (const row of tables.storedInvocations()) {
    page.push(row);
    if (page.length < PAGE_ROWS) continue;
    yield* await read();
    page = [];
  }
  yield* await read();
}

/** As `readStoredRows`, those of some ids that there are. */
export async function* readSomeRows(
  tables: PartitionTables,
  ids: readonly Uint8Array[],
): AsyncIterable<StoredRow> {
  for (let start = 0; start < ids.length; start += SOME_ROWS) {
    const rows = await tables.someInvocations(ids.slice(start, start + SOME_ROWS));
    yield* await complete(tables, rows);
  }
}

async function complete(
  tables: PartitionTables,
  rows: readonly StoredInvocation[],
): Promise<readonly StoredRow[]> {
  const apart = new Map(rows.filter(({ row }) => !hasEntries(row)).map(({ id, row }) => [id, row]));
  for await (const [id, input] of tables.firstEntries([...apart.keys()])) {
    apart.set(id, encodeToldRow(decode(statusCodec, apart.get(id) as Uint8Array), input));
  }
  return Promise.all(
    rows.map(async ({ id, status: stored, row }) => {
      const status = isSuspended(stored) ? decode(statusCodec, stored) : undefined;
      const awaits =
        status?.kind === "suspended" ? await readAwaited(tables, id, status.awaiting) : 0;
      return { id, status: shortened(apart.get(id) ?? row), awaits };
    }),
  );
}

function shortened(row: Uint8Array): Uint8Array {
  if (row.length <= WHOLE_ROW_BYTES_MAX) return row;
  return encodeToldRow(decode(statusCodec, row), entriesIn(row)[0]);
}

/** Bits of what the invocation with these 24 bytes as its id waits for, by its stored journal. */
export async function readAwaited(
  tables: PartitionTables,
  id: Uint8Array,
  future: Future,
): Promise<number> {
  const search = new AwaitedSearch(future);
  if (search.isOver) return search.bits;
  for await (const entry of tables.latestEntries(id)) {
    search.add(entry);
    if (search.isOver) break;
  }
  return search.bits;
}
