/** Exports the changes of a partition to Parquet files, each change to exactly one. */

import type { ExportedFile } from "#core/api-types/change-feed";
import {
  type ChangeLogHead,
  type ChangeRow,
  type ChangeSink,
  changeLogEndPosition,
} from "#core/state-machine/index";
import type { ObjectStore } from "#platform/object-store/object-store";
import {
  changeSinkAtPosition,
  type FeedPartitions,
  findChangeSink,
  LONG_POLL_MS,
} from "./feed-partitions.ts";

const DAY_MS = 24 * 60 * 60_000;
/**
 * Row limit of one export file, which the node holds in memory. A file ends with the page of
 * changes that reaches this limit or `FILE_BYTES`.
 */
const FILE_ROWS = 100_000;
const FILE_BYTES = 32 * 1024 * 1024;

export interface ExportTask {
  readonly partitions: FeedPartitions;
  readonly store: Pick<ObjectStore, "put">;
  readonly feedId: number;
  readonly sinkName: string;
  /**
   * The export includes changes up to this number, and before this time. Later changes are left for
   * the next export.
   */
  readonly until: { readonly number: number; readonly timeMs: number };
}

/**
 * Writes the next file. The partition first stores where the file ends, so that a node that takes
 * over after a crash, or runs concurrently, writes the same changes under the same name.
 *
 * @returns the file, `done` if nothing is left, or `again` if another node moved the position and
 *   the caller should try again
 */
export async function exportNextFile(
  partitionId: number,
  task: ExportTask,
): Promise<ExportedFile | "again" | "done"> {
  const { partitions, store, feedId, sinkName } = task;
  const { head } = await partitions.read(partitionId, { feedId });
  const sink = findChangeSink(head, sinkName);
  const { plannedUpTo } = sink;
  const upTo = plannedUpTo ?? Math.min(task.until.number, changeLogEndPosition(head).number);
  const rows = await readFileRows(partitionId, task, { sink, upTo });
  const [first, last] = [rows[0], rows.at(-1)];
  if (first === undefined || last === undefined) return "done";
  const planned = { ...sink, plannedUpTo: last.number };
  const isMine =
    plannedUpTo !== undefined || (await partitions.move(partitionId, feedId, sink, planned));
  if (!isMine) return "again";

  const events = rows.flatMap((row) => partitions.open(partitionId, row) ?? []);
  const day = new Date(first.timeMs).toISOString().slice(0, 10);
  // The file name includes the last change's `mark`, a hash of the history so far, so that a
  // restored cluster cannot overwrite a file with different contents.
  const name = [partitionId, `${first.number}`.padStart(12, "0"), last.mark.toString(16)];
  const path = `date=${day}/${name.join("-")}.parquet`;
  const { encodeAsParquet } = await import("./parquet-file.ts");
  const bytes = await encodeAsParquet(events);
  await store.put(path, bytes);
  const isMoved = await partitions.move(
    partitionId,
    feedId,
    planned,
    changeSinkAtPosition(sinkName, last),
  );
  return isMoved ? { path, changes: events.length, bytes: bytes.length } : "again";
}

/**
 * Reads the changes of the planned file. Without a plan, reads as many changes of one day as fit
 * into a file.
 */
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
    const page = await partitions.read(partitionId, { feedId, after, waitMs: LONG_POLL_MS });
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

/** Returns the most recent time, not after `nowMs`, at which the UTC time of day was `at`. */
export function lastExportDueMs(at: string, nowMs: number): number {
  const offsetMs = Date.parse(`1970-01-01T${at}:00Z`);
  return Math.floor((nowMs - offsetMs) / DAY_MS) * DAY_MS + offsetMs;
}

/**
 * Returns whether unexported changes have used half of the retention's time or bytes, and so cannot
 * wait for the nightly export.
 */
export function isExportUrgent(head: ChangeLogHead, sinkName: string, nowMs: number): boolean {
  const { settings, segments } = head;
  const { position } = findChangeSink(head, sinkName);
  const waiting = segments.filter(({ number }) => number > position.number);
  if (settings === undefined || waiting[0] === undefined) return false;
  const bytes = waiting.reduce((sum, segment) => sum + segment.bytes, 0);
  return bytes > settings.bytesMax / 2 || nowMs - waiting[0].startMs > settings.retentionMs / 2;
}
