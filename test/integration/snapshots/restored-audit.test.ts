// What the audit log says of restores, and what becomes of the places that an operator has kept.
import { expect, test } from "vitest";
import type { AuditRow } from "#core/api-types/audit";
import { runBuilt } from "#fixtures/run-built";
import { ask, SnapshotLab, type TestNode } from "./snapshot-nodes.ts";

const PATIENT = { timeout: 60_000, interval: 50 };
const lab = SnapshotLab.use();

const verify = (node: TestNode, ...words: readonly string[]) => runAudit(node, "verify", ...words);

async function runAudit({ addresses }: TestNode, ...words: readonly string[]) {
  const env = { RESTATE_ADMIN_URL: addresses.admin };
  const { exitCode, stdout, stderr } = await runBuilt(["audit", ...words], { env });
  return { exitCode, output: stdout + stderr };
}

async function readLog({ addresses }: TestNode): Promise<readonly AuditRow[]> {
  const text = await (await fetch(`${addresses.admin}stet/audit/lines`)).text();
  const lines = text.split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line) as AuditRow);
}

/** Any change; resolves with the log, whose last entry is that of the change. */
async function change(node: TestNode): Promise<readonly AuditRow[]> {
  await ask(node, "partitions.balance");
  const last = async () => (await readLog(node)).at(-1)?.operation;
  await expect.poll(last, PATIENT).toBe("partitions.balance");
  return readLog(node);
}

const placeOf = (row: AuditRow | undefined) => `${row?.number}:${row?.hash}`;
const restoresIn = (log: readonly AuditRow[]) =>
  log.filter(({ operation }) => operation === "restore_cluster");

test("each restore gets one entry before all new ones, which explains the places it has undone", async () => {
  const audit = { AUDIT__ENABLE: "true", DEFAULT_NUM_PARTITIONS: "2" };
  const backups = `file://${lab.folder}/backups`;
  // Otherwise the first scheduled backup may be under way when the test asks for its own.
  const manual = { BACKUP__DESTINATION: backups, BACKUP__INTERVAL: "0s" };
  const original = await lab.start("original", { ...audit, ...manual });
  const before = await change(original);
  await ask(original, "backups.create");
  const listed = async () => (await ask<{ backups: unknown[] }>(original, "backups.list")).backups;
  await expect.poll(listed, PATIENT).toHaveLength(1);
  const after = await change(original);
  await lab.stop(original);

  const settings = {
    ...audit,
    ...lab.directory(),
    WORKER__SNAPSHOTS__RESTORE: "paused",
    WORKER__SNAPSHOTS__RESTORE_FROM: backups,
    WORKER__SNAPSHOTS__RESTORE_BACKUP: "latest",
    WORKER__SNAPSHOTS__RESTORE_PARTITIONS: "3",
  };
  const first = await lab.start("copy", settings);
  await change(first);
  await lab.stop(first);
  const copy = await lab.start("copy", settings);
  const log = await change(copy);

  const [entry] = restoresIn(log);
  const isOld = ({ hash }: AuditRow) => after.some((old) => old.hash === hash);
  expect([restoresIn(log).length, log.find((row) => !isOld(row))]).toEqual([1, entry]);
  expect(entry).toMatchObject({
    restored_place: expect.stringContaining(`${lab.folder}/backups`),
    restored_cluster: `${original.cluster.membership.clusterFingerprint}`,
    restored_moment: expect.stringMatching(/^\d{4}-.*Z$/),
  });
  const [shown, kept, undone] = await Promise.all([
    runAudit(copy, "list"),
    verify(copy, "--json", "--known", placeOf(before.at(-1))),
    verify(copy, "--known", placeOf(after.at(-1))),
  ]);
  expect(shown.output).toMatch(/the cluster +-? +restore_cluster/);
  expect([kept.exitCode, undone.exitCode]).toEqual([0, 9]);
  expect(undone.output).toContain("lay after the restored moment");
  const { last } = JSON.parse(kept.output) as { last: string };
  const forged = last.replace(/:[0-9a-f]{64}/, `:${"0".repeat(64)}`);
  expect(await verify(copy, "--known", forged)).toMatchObject({ exitCode: 1 });

  await ask(copy, "cluster.release");
  await ask(copy, "snapshots.create");
  await lab.stop(copy);
  const again = { ...audit, ...lab.directory(), WORKER__SNAPSHOTS__RESTORE: "new-cluster" };
  const restores = restoresIn(await change(await lab.start("second copy", again)));
  expect(restores).toEqual([
    entry,
    expect.objectContaining({
      target: expect.stringMatching(/^snapshots of cluster \d+ as of .* from /),
      restored_cluster: `${copy.cluster.membership.clusterFingerprint}`,
    }),
  ]);
});
