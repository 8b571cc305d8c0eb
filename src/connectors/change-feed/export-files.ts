/** Exports the changes of a partition to Parquet files, each change to exactly one. */

import type { ExportedFile } from "#core/api-types/change-feed";
import {
  type ChangeLogHead,
  type ChangeRow,
  type ChangeSink,
  endOfChanges,
} from "#core/state-machine/index";
import type { ObjectStore } from "#platform/object-store/object-store";
import { type FeedPartitions, sinkAt, sinkOf, WAIT_MS } from "./feed-partitions.ts";

const DAY_MS = 24 * 60 * 60_000;
/** A file ends with the page that reaches one of these; the node holds it in memory. */
const FILE_ROWS = 100_000;
const FILE_BYTES = 32 * 1024 * 1024;

export interface ExportTask {
  readonly partitions: FeedPartitions;
  readonly store: Pick<ObjectStore, "put">;
  readonly feedId: number;
  readonly sinkName: string;
  /** Later changes are left for the next export. */
  readonly until: { readonly number: number; readonly timeMs: number };
}

/**
 * Writes the next file. The partition first stores where the file ends, so that a node that takes
 * over after a crash, or works at the same time, writes the same changes under the same name.
 *
 * @returns `done` if nothing is left, and `again` if this step has left no file to report
 */
export async function exportFile(
  partitionId: number,
  task: ExportTask,
): Promise<ExportedFile | "again" | "done"> {
  const { partitions, store, feedId, sinkName } = task;
  const { head } = await partitions.read(partitionId, { feedId });
  const sink = sinkOf(head, sinkName);
  const { plannedUpTo } = sink;
  const upTo = plannedUpTo ?? Math.min(task.until.number, endOfChanges(head).number);
  const rows = await readFileRows(partitionId, task, { sink, upTo });
  const [first, last] = [rows[0], rows.at(-1)];
  if (first === undefined || last === undefined) return "done";
  const planned = { ...sink, plannedUpTo: last.number };
  const isMine =
    plannedUpTo !== undefined || (await partitions.move(partitionId, feedId, sink, planned));
  if (!isMine) return "again";

  const events = rows.flatMap((row) => partitions.open(partitionId, row) ?? []);
  const day = new Date(first.timeMs).toISOString().slice(0, 10);
  // The last mark covers all changes: a restored cluster cannot replace a file by a different one.
  const name = [partitionId, `${first.number}`.padStart(12, "0"), last.mark.toString(16)];
  const path = `date=${day}/${name.join("-")}.parquet`;
  const { parquetOf } = await import("./parquet-file.ts");
  const bytes = await parquetOf(events);
  await store.put(path, bytes);
  const isMoved = await partitions.move(partitionId, feedId, planned, sinkAt(sinkName, last));
  return isMoved ? { path, changes: events.length, bytes: bytes.length } : "again";
}

/** The changes of a planned file; without a plan, those of one day, as many as fit. */
async function readFileRows(
  partitionId: number,
  { partitions, feedId, until }: ExportTask,
  { sink, upTo }: { readonly sink: ChangeSink; readonly upTo: number },
): Promise<readonly ChangeRow[]> {
  const isPlanned = sink.plannedUpTo !== undefined;
  const rows: ChangeRow[] = [];
  let bytes = 0;
  let after = sink.position;
  while (after.number < upTo && (isPlanned || (rows.length < FILE_ROWS && bytes < FILE_BYTES))) {
    const page = await partitions.read(partitionId, { feedId, after, waitMs: WAIT_MS });
    bytes += page.bytes;
    for (const row of page.rows) {
      const isLater = row.timeMs >= until.timeMs || dayOf(row) !== dayOf(rows[0] ?? row);
      if (row.number > upTo || (isLater && !isPlanned)) return rows;
      rows.push(row);
      after = { number: row.number, mark: row.mark };
    }
  }
  return rows;
}

function dayOf({ timeMs }: ChangeRow): number {
  return Math.floor(timeMs / DAY_MS);
}

/** The latest time, up to now, at which the clock in UTC showed `at`. */
export function lastDueMs(at: string, nowMs: number): number {
  const offsetMs = Date.parse(`1970-01-01T${at}:00Z`);
  return Math.floor((nowMs - offsetMs) / DAY_MS) * DAY_MS + offsetMs;
}

/** Whether waiting changes have used half of the retention: they cannot wait for the night. */
export function isUrgent(head: ChangeLogHead, sinkName: string, nowMs: number): boolean {
  const { settings, segments } = head;
  const { position } = sinkOf(head, sinkName);
  const waiting = segments.filter(({ number }) => number > position.number);
  if (settings === undefined || waiting[0] === undefined) return false;
  const bytes = waiting.reduce((sum, segment) => sum + segment.bytes, 0);
  return bytes > settings.bytesMax / 2 || nowMs - waiting[0].startMs > settings.retentionMs / 2;
}
