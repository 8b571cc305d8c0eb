/** The report that a restored cluster keeps about the snapshots that it started from. */

import { z } from "zod";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { ChosenSnapshot } from "./choose-snapshot.ts";

/** The document with the report. A cluster that started empty has none. */
export const RESTORE_REPORT_DOCUMENT = "snapshots/restored";

/** The most skipped snapshots that the report lists. */
const PASSED_OVER_MAX = 100;

const snapshot = z.object({
  partitionId: z.number(),
  snapshotId: z.string(),
  createdAt: z.iso.datetime(),
});

const reportSchema = z.object({
  location: z.string(),
  oldest: snapshot,
  newest: snapshot,
  /** Descriptions of the newer snapshots that could not be used, each with the reason. */
  passedOver: z.array(z.string()),
});

/** Describes a restore from snapshots, including the oldest and the newest that were used. */
export type RestoreReport = z.infer<typeof reportSchema>;

export interface RestoredPartition {
  readonly partitionId: number;
  readonly chosen: ChosenSnapshot;
}

/**
 * Builds the metadata document with the restore report. Returns undefined if no partition has a
 * snapshot.
 */
export function encodeRestoreReport(
  location: string,
  partitions: readonly RestoredPartition[],
): { readonly name: string; readonly contents: Uint8Array } | undefined {
  const snapshots = partitions.map(({ partitionId, chosen: { entry } }) => {
    return { partitionId, snapshotId: entry.snapshot_id, createdAt: entry.created_at };
  });
  snapshots.sort((left, right) => Date.parse(left.createdAt) - Date.parse(right.createdAt));
  const [oldest] = snapshots;
  const newest = snapshots.at(-1);
  if (oldest === undefined || newest === undefined) return undefined;
  const passedOver = partitions.flatMap(({ chosen }) => chosen.passedOver);
  const report: RestoreReport = {
    location,
    oldest,
    newest,
    passedOver: passedOver.slice(0, PASSED_OVER_MAX),
  };
  return { name: RESTORE_REPORT_DOCUMENT, contents: encodeJson(report) };
}

/**
 * Decodes the restore report. Returns undefined if a later version has written it in another form.
 */
export function decodeRestoreReport(contents: Uint8Array): RestoreReport | undefined {
  return reportSchema.safeParse(decodeJson(contents)).data;
}
