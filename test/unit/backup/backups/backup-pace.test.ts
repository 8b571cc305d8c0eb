// How fast a node writes an image, in virtual time.
import { expect, test } from "vitest";
import { BackupThrottle } from "#backup/backups/backup-pace";

const BLOCK_BYTES = 128 * 1024;
const BLOCKS = 1_000;

/** Minutes for 10 GB, where a block takes `workMs` with the time that it waits behind calls. */
function minutesFor({ busyShare = 1, hasCalls = true, workMs = 2, rowBytes = 1_000 }): number {
  const pace = new BackupThrottle();
  const work = { bytes: BLOCK_BYTES, rows: BLOCK_BYTES / rowBytes };
  let nowMs = 0;
  for (let block = 0; block < BLOCKS; block++) {
    nowMs += workMs;
    nowMs += pace.restAfter(work, { nowMs, busyShare, applied: hasCalls ? block : 7 });
  }
  return Math.round(((nowMs / 60_000) * 1e10) / (BLOCKS * BLOCK_BYTES));
}

test("a node at full load spreads 10 GB over a quarter of an hour, and small rows over more", () => {
  expect(minutesFor({})).toBe(16);
  expect(minutesFor({ rowBytes: 100 })).toBe(39);
});

test("the time in which a backup waits behind calls counts as rest", () => {
  expect(minutesFor({ workMs: 10 })).toBe(16);
  expect(minutesFor({ workMs: 20 })).toBe(25);
});

test("the less busy a node is, the faster it writes", () => {
  expect(minutesFor({ busyShare: 0.7 })).toBe(8);
  expect(minutesFor({ busyShare: 0.5 })).toBe(3);
});

test("a node that is busy with the backup alone does not rest", () => {
  expect(minutesFor({ hasCalls: false })).toBe(3);
});

test("a backup that was held up does not make up for it", () => {
  const pace = new BackupThrottle();
  const work = { bytes: 120_000, rows: 0 };
  pace.restAfter(work, { nowMs: 0, busyShare: 1, applied: 1 });
  expect(pace.restAfter(work, { nowMs: 5_000, busyShare: 1, applied: 2 })).toBe(0);
  expect(pace.restAfter(work, { nowMs: 5_001, busyShare: 1, applied: 3 })).toBeCloseTo(9);
});
