import { setTimeout as sleep } from "node:timers/promises";
import { decodeRestoreReport, RESTORE_REPORT_DOCUMENT } from "#backup/snapshots/restore-report";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Cluster } from "#cluster";
import { RESTORED_BACKUP_DOCUMENT, type RestoredBackup } from "#core/api-types/backups";
import type { RestoreLossReport } from "#core/api-types/operators";
import type { LostWaitsCache } from "#runtime/partition/lost-waits/lost-waits";

const REPORT_SERVICE = "cluster.restored";
/**
 * The longest that the report waits for the search for invocations that the restore has left stuck.
 * After that, it reports the search's progress.
 */
const SEARCH_WAIT_MS = 1_000;
/** The most invocation ids in the report. The list of invocations shows all of them. */
const NAMED_MAX = 10;

/**
 * Serves `cluster.restored`, which reports what the cluster was restored from, and the invocations
 * that wait for something that the restore has lost.
 * @param readNotes returns notes for the operator about state that features have taken over from
 *   the source cluster
 */
export function registerRestoreReport(
  { calls, metadata }: Pick<Cluster, "calls" | "metadata">,
  lostWaits: LostWaitsCache,
  readNotes: () => Promise<readonly string[]>,
): void {
  calls.register(REPORT_SERVICE, async () => {
    const document = await metadata.get(RESTORE_REPORT_DOCUMENT);
    const snapshots = document && decodeRestoreReport(document.contents);
    const { ids, part } = await lostWaits.find(sleep(SEARCH_WAIT_MS, undefined, { ref: false }));
    const invocations = [...ids.values().take(NAMED_MAX)];
    const notes = await readNotes();
    const reply: RestoreLossReport = {
      ...(notes.length === 0 ? {} : { notes }),
      ...(snapshots === undefined ? {} : { snapshots }),
      backup: await readRestoredBackup(metadata),
      lostWaits: { count: ids.size, invocations, part },
    };
    return encodeJson(reply);
  });
}

/**
 * Returns the backup from which this cluster was restored, or undefined if it has not started from
 * a backup.
 */
export async function readRestoredBackup(
  metadata: Pick<Cluster["metadata"], "get">,
): Promise<RestoredBackup | undefined> {
  const document = await metadata.get(RESTORED_BACKUP_DOCUMENT);
  return document && decodeJson<RestoredBackup>(document.contents);
}
