import { expect, test } from "vitest";
import { backupHealthOf, reportBackupConditions } from "#backup/backups/watch-backups";
import { NOOP_CONDITIONS } from "#base/conditions";
import type { BackupStatus, BackupSummary } from "#core/api-types/backups";

const nowMs = Date.parse("2026-01-31T12:00:00Z");
const ago = (seconds: number) => new Date(nowMs - seconds * 1_000).toISOString();
const last = { name: "one", time: ago(90) } as BackupSummary;
const failure = { name: "two", time: ago(5), reason: "no space" };

function statusOf(fields: Partial<BackupStatus>): BackupStatus {
  return { location: "file:///backups", count: 1, ...fields };
}

test.each([
  [{ last }, []],
  [{ last, failure }, ["BACKUP_FAILED"]],
  [{ intervalMs: 600_000, dueAt: ago(600) }, []],
  [{ intervalMs: 600_000, dueAt: ago(601) }, ["BACKUP_LATE"]],
  [{ archive: { until: ago(9_000) } }, []],
  [{ archive: { waitingSince: ago(62) } }, []],
  [{ archive: { waitingSince: ago(63) } }, ["BACKUP_LATE"]],
])("%j has the conditions %j", (fields, expected) => {
  const codes: string[] = [];
  const conditions: typeof NOOP_CONDITIONS = {
    ...NOOP_CONDITIONS,
    replace: (code, findings) => void codes.push(...findings.map(() => code)),
  };

  reportBackupConditions(conditions, statusOf(fields), { nowMs, archiveIntervalMs: 2_000 });

  expect(codes).toEqual(expected);
});

test.each([
  [{}, ["none", null, null, null]],
  [{ last, archive: { until: ago(50) } }, ["succeeded", last.time, 90, 0]],
  [{ last, failure, archive: { waitingSince: ago(7) } }, ["failed", last.time, 90, 7]],
])("the health has result, time, age and lag (%#)", (fields, expected) => {
  expect(Object.values(backupHealthOf(statusOf(fields), nowMs))).toEqual(expected);
});
