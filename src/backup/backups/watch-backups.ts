/** Describes the state of backups for conditions, metrics and `/health`. */
import { formatDuration } from "#base/duration";
import type { BackupStatus } from "#core/api-types/backups";
import type { Conditions } from "#core/conditions/condition-table";

/** The state of backups in `/health`. Anyone may read that, so it omits their location. */
export interface BackupHealth {
  /** The result of the last attempt, or `none` before the first. */
  readonly result: "succeeded" | "failed" | "none";
  /** The time of the newest complete backup. */
  readonly time: string | null;
  readonly age_seconds: number | null;
  /**
   * Seconds for which changes have been waiting for the archive, or null if the log is not
   * archived.
   */
  readonly archive_lag_seconds: number | null;
}

/**
 * The time by which the archive may exceed its interval, for example during a change of leaders.
 */
const ARCHIVE_GRACE_MS = 60_000;

export function backupHealthOf(
  { last, failure, archive }: BackupStatus,
  nowMs: number,
): BackupHealth {
  const secondsSince = (time: string) => Math.max(0, nowMs - Date.parse(time)) / 1_000;
  const lagOf = (since: string | undefined) => (since === undefined ? 0 : secondsSince(since));
  const withoutFailure = last === undefined ? "none" : "succeeded";
  return {
    result: failure === undefined ? withoutFailure : "failed",
    time: last?.time ?? null,
    age_seconds: last === undefined ? null : secondsSince(last.time),
    archive_lag_seconds: archive === undefined ? null : lagOf(archive.waitingSince),
  };
}

/**
 * Reports the present problems, and clears the others. Details name times instead of ages, so that
 * all nodes report the same text and `stet cluster health` prints it once.
 */
export function reportBackupConditions(
  conditions: Conditions,
  status: BackupStatus | undefined,
  {
    nowMs,
    archiveIntervalMs = 0,
  }: { readonly nowMs: number; readonly archiveIntervalMs?: number | undefined },
): void {
  const { failure, dueAt, intervalMs, archive } = status ?? {};
  const failed = failure && `"${failure.name}" at ${failure.time}: ${failure.reason}`;
  conditions.replace("BACKUP_FAILED", failed === undefined ? [] : [{ detail: failed }]);
  const { gap, isTaken, keysFailure, location } = status ?? {};
  const only = (detail: string | undefined) => (detail === undefined ? [] : [{ detail }]);
  conditions.replace("BACKUP_GAP", only(gap?.reason));
  conditions.replace("BACKUP_FOLDER_TAKEN", only(isTaken && location));
  conditions.replace("BACKUP_KEYS_BEHIND", only(keysFailure));
  const late: string[] = [];
  if (dueAt !== undefined && intervalMs !== undefined && nowMs > Date.parse(dueAt) + intervalMs) {
    late.push(`a backup was due at ${dueAt}, with an interval of ${formatDuration(intervalMs)}`);
  }
  const { waitingSince, failure: reason } = archive ?? {};
  if (nowMs > Date.parse(waitingSince ?? "") + archiveIntervalMs + ARCHIVE_GRACE_MS) {
    late.push(`changes since ${waitingSince} are not archived${reason ? ` (${reason})` : ""}`);
  }
  conditions.replace("BACKUP_LATE", late.length === 0 ? [] : [{ detail: late.join("; ") }]);
}
