/**
 * Copies Restate's rows to the cluster, and verifies each by reading it back. A later step
 * recreates the timers and waits of the started invocations.
 */
import { Semaphore } from "#async/semaphore";
import { importRowDigest, importRowKeyOf } from "#backup/import/row-digest";
import { encode } from "#base/wire-codec";
import { IMPORT_PATH, IMPORT_ROWS_MAX, type ImportDigestsReply } from "#core/api-types/import";
import { importedBytesOf } from "#core/records/command-kinds";
import { importBatchCodec } from "#core/records/import-codec";
import type { ComparableImportedRow, ImportedRow } from "#core/state-machine/imported-rows";
import { importMismatchError } from "./compare-tables.ts";
import { ImportStepProgress } from "./progress.ts";
import { readCompletedInvocations, readPromises, readState } from "./read-retained.ts";
import {
  type EmitRow,
  readDelayedCalls,
  readInvocationWaits,
  readQueuedCalls,
  readStartedInvocations,
} from "./read-unfinished.ts";
import type { RestateClient } from "./source.ts";
import { withRetries } from "./sql-client.ts";
import type { ImportContext } from "./stop-source.ts";

type Copy = ImportContext & { readonly ingress: RestateClient };

/**
 * The categories of data with their readers, in the order of copying. Invocations that hold an
 * object's lock come before the calls queued behind them. Workflows come before their state, so
 * that no state is orphaned if Restate's retention removes the workflow in between.
 */
const PARTS = {
  "started invocations": readStartedInvocations,
  "queued calls": readQueuedCalls,
  "delayed calls": readDelayedCalls,
  "retained results": readCompletedInvocations,
  "state values": readState,
  promises: readPromises,
};

type Part = keyof typeof PARTS;
export type ImportCounts = Readonly<Record<Part, number>>;

const PART_NAMES = Object.keys(PARTS) as Part[];
export const BATCH_BYTES_MAX = 2 * 1024 * 1024;
/**
 * Bytes added to a batch's size for each journal entry, which keeps the number of entries below
 * `IMPORT_JOURNAL_ENTRIES_MAX`.
 */
const ENTRY_WEIGHT = 128;

export async function copyRows(move: Copy, totals: ImportCounts): Promise<void> {
  const progress = new ImportStepProgress(move.run, "Copying");
  for (const part of PART_NAMES) {
    let count = 0;
    const send = async (rows: readonly ComparableImportedRow[]): Promise<void> => {
      await store(move, rows);
      await readBack(move, rows);
      count += rows.filter(({ kind }) => kind !== "entries").length;
      progress.show(`${part}: ${count} of ${totals[part]}`);
    };
    await inBatches((emit) => PARTS[part](move, emit), send);
  }
}

/**
 * Reads the imported rows back from the cluster as digests, and checks that they match what was
 * sent. This also covers data that SQL does not show: random seeds, and results without a journal.
 * Rows can differ if an earlier import run stored other values, which the cluster keeps.
 */
async function readBack(
  move: ImportContext,
  rows: readonly ComparableImportedRow[],
): Promise<void> {
  const { digests } = await post<ImportDigestsReply>(move, "digests", {
    rows: rows.map(importRowKeyOf),
  });
  const at = rows.findIndex((row, index) => digests[index] !== importRowDigest(row));
  const row = rows[at];
  if (row === undefined) return;
  const name = "id" in row ? row.id : `The ${row.kind} ${row.name} of ${row.instance}`;
  const problem = digests[at] ? "is different on Restate" : "is missing in the cluster";
  throw importMismatchError(`${name} ${problem}`);
}

export async function importTimersAndWaits(
  move: ImportContext,
  totals: ImportCounts,
): Promise<void> {
  const progress = new ImportStepProgress(move.run, "Setting timers, and connecting callers");
  let count = 0;
  const send = async (rows: readonly ImportedRow[]): Promise<void> => {
    await store(move, rows);
    count += rows.filter(({ kind }) => kind === "wake").length;
    progress.show(`${count} of ${totals["started invocations"]}`);
  };
  await inBatches((emit) => readInvocationWaits(move, emit), send);
}

/** Sends batches one at a time, and reads the next batch while the previous one is in flight. */
async function inBatches<Row extends ImportedRow>(
  read: (emit: EmitRow<Row>) => Promise<void>,
  send: (rows: readonly Row[]) => Promise<void>,
): Promise<void> {
  const turns = new Semaphore();
  let [rows, bytes, sending] = [[] as Row[], 0, Promise.resolve()];
  const flush = (): Promise<void> => {
    const batch = rows;
    [rows, bytes] = [[], 0];
    return turns.run(async () => {
      await sending;
      if (batch.length > 0) sending = send(batch);
      // Avoid an unhandled rejection. The next flush, or the final await, throws the error.
      sending.catch(() => undefined);
    });
  };
  await read((row) => {
    const size = importedBytesOf(row) + ("entries" in row ? row.entries.length * ENTRY_WEIGHT : 0);
    const isFull = rows.length === IMPORT_ROWS_MAX || bytes + size > BATCH_BYTES_MAX;
    const flushed = isFull ? flush() : undefined;
    rows.push(row);
    bytes += size;
    return flushed;
  });
  await flush();
  await sending;
}

function store(move: ImportContext, rows: readonly ImportedRow[]): Promise<void> {
  return post(move, "rows", encode(importBatchCodec, { rows }));
}

function post<T>({ run, file }: ImportContext, route: string, body: unknown): Promise<T> {
  const path = `${IMPORT_PATH}/${file.id}/${route}`;
  return withRetries(run, () => run.client.call<T>(path, { method: "POST", body }));
}
