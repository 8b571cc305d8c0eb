// A node exports what it has, all is lost, and a new cluster goes on from the snapshots: state,
// calls under way, timers, registered services.
import { readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import {
  ask,
  call,
  KEYS,
  LATER_MS,
  later,
  post,
  type Row,
  SnapshotLab,
  type TestNode,
  totals,
} from "./snapshot-nodes.ts";

const lab = SnapshotLab.use();
const RESTORE = { WORKER__SNAPSHOTS__RESTORE: "new-cluster" };

/** Starts handlers that send to others and call them, most of them in other partitions. */
async function transfer(node: TestNode, round: string): Promise<void> {
  const keys = Array.from({ length: 40 }, (_, i) => `${round}-${i}`);
  await Promise.all(keys.map((key) => call(node, "Worker/fanOut/send", key)));
  const haveArrived = async () => {
    const found = await Promise.all(keys.map((key) => call(node, `Tally/${key}/add`, 0)));
    expect(found).toEqual(keys.map(() => 2));
  };
  await eventually(haveArrived);
}

describe.each([
  { name: "a directory", variables: lab.directory },
  { name: "S3", variables: lab.s3 },
])("from $name", ({ variables }) => {
  test("a new cluster has the state, finishes what was under way, and exports on", async () => {
    const first = await lab.start("n1", variables());
    await lab.work(first);
    const created = await ask<{ snapshots: Row[] }>(first, "snapshots.create", { trimLog: true });
    expect(created.snapshots.map(({ partitionId }) => partitionId)).toEqual([0, 1, 2, 3]);
    expect(await ask(first, "snapshots.list")).toEqual(created);
    await lab.stop(first);

    // Other partitions than were asked for before are not made.
    const settings = { ...variables(), ...RESTORE, DEFAULT_NUM_PARTITIONS: "7" };
    const second = await lab.start("n2", settings, later(LATER_MS - 2_000));

    expect(await totals(second)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
    const id = await call(second, "Tally/waiting/remembered");
    const resolved = await post(
      `${second.addresses.ingress}restate/awakeables/${String(id)}/resolve`,
      "done",
    );
    expect(resolved.status).toBe(202);
    await expect.poll(() => call(second, "Tally/later/add", 0)).toBe(100);
    const again = await ask<{ snapshots: Row[] }>(second, "snapshots.create");
    const before = new Map(created.snapshots.map((row) => [row.partitionId, row.appliedIndex]));
    expect(again.snapshots).toHaveLength(4);
    for (const { partitionId, appliedIndex } of again.snapshots) {
      expect(appliedIndex).toBeGreaterThan(before.get(partitionId) ?? 0);
    }
  });
});

test("calls between partitions arrive, though some snapshots are older than others", async () => {
  const first = await lab.start("n1", lab.directory());
  await lab.work(first);
  await ask(first, "snapshots.create");
  await transfer(first, "before");
  // These have seen messages that the other two do not know of, and the other way round.
  await ask(first, "snapshots.create", { partitionIds: [2, 3] });
  await lab.stop(first);

  const second = await lab.start("n2", { ...lab.directory(), ...RESTORE });

  await transfer(second, "after");
});

test("snapshots are taken when their time has come, and the restart keeps to the own data", async () => {
  const variables = {
    ...lab.directory(),
    WORKER__SNAPSHOTS__SNAPSHOT_INTERVAL_NUM_RECORDS: "5",
  };
  const node = await lab.start("n1", variables);
  await lab.work(node);
  await eventually(async () => {
    const { snapshots } = await ask<{ snapshots: Row[] }>(node, "snapshots.list");
    expect(snapshots).not.toEqual([]);
  });
  await call(node, "Tally/a/add", 41);
  await lab.stop(node);

  const again = await lab.start("n1", { ...variables, ...RESTORE });

  expect(await call(again, "Tally/a/add", 0)).toBe(42);
});

test("a damaged snapshot is passed over, and the one before it restored", async () => {
  const kept = { ...lab.directory(), WORKER__SNAPSHOTS__NUM_RETAINED: "2" };
  const node = await lab.start("n1", kept);
  await lab.work(node);
  const before = await ask<{ snapshots: Row[] }>(node, "snapshots.create");
  for (const key of KEYS) await call(node, `Tally/${key}/add`, 100);
  const { snapshots } = await ask<{ snapshots: Row[] }>(node, "snapshots.create");
  await lab.stop(node);
  // A partition without any of the keys has not changed, and has one snapshot.
  const known = before.snapshots.map(({ snapshotId }) => snapshotId);
  const changed = snapshots.filter(({ snapshotId }) => !known.includes(snapshotId));
  expect(changed.length).toBeGreaterThan(0);
  for (const { partitionId, path } of changed) {
    const part = join(lab.folder, "archive", `${partitionId}`, path, "image-00000.bin");
    truncateSync(part, statSync(part).size - 1);
  }

  const restored = await lab.start("n2", { ...kept, ...RESTORE });

  expect(await totals(restored)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
});

describe("a restore is refused", () => {
  async function exported({ hasTransfers = false } = {}): Promise<void> {
    const node = await lab.start("n1", lab.directory());
    await lab.work(node);
    if (hasTransfers) await transfer(node, "before");
    await ask(node, "snapshots.create");
    await lab.stop(node);
  }

  test("for a cluster of another name, unless it is forced", async () => {
    await exported();
    const other = { ...lab.directory(), CLUSTER_NAME: "other" };

    await expect(lab.start("n2", { ...other, ...RESTORE })).rejects.toMatchObject({
      code: "SNAPSHOT_MISMATCH",
    });

    const forced = await lab.start("n2", { ...other, WORKER__SNAPSHOTS__RESTORE: "forced" });
    expect(await totals(forced)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
  });

  test("when a part is damaged, and starts nothing that looks like a cluster", async () => {
    await exported();
    const partition = join(lab.folder, "archive", "2");
    const snapshot = readdirSync(partition).find((name) => name.startsWith("lsn_")) ?? "";
    const part = join(partition, snapshot, "image-00000.bin");
    const bytes = readFileSync(part);
    const good = Buffer.from(bytes);
    bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] ?? 0) ^ 0x40;
    writeFileSync(part, bytes);
    await expect(lab.start("n2", { ...lab.directory(), ...RESTORE })).rejects.toMatchObject({
      code: "SNAPSHOT_DAMAGED",
    });
    writeFileSync(part, good);

    const node = await lab.start("n2", { ...lab.directory(), ...RESTORE });

    expect(await totals(node)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
  });

  test("when a partition has no snapshot, unless it is forced to start empty", async () => {
    await exported({ hasTransfers: true });
    // Some of the keys are in this partition.
    rmSync(join(lab.folder, "archive", "2"), { recursive: true });

    await expect(lab.start("n2", { ...lab.directory(), ...RESTORE })).rejects.toMatchObject({
      code: "SNAPSHOT_MISSING",
    });

    const variables = { ...lab.directory(), WORKER__SNAPSHOTS__RESTORE: "forced" };
    const node = await lab.start("n2", variables);
    const found = await totals(node);
    expect(found.some((total) => total === 0)).toBe(true);
    expect(found.every((total, i) => total === 0 || total === i + 1)).toBe(true);
    await transfer(node, "after");
  });

  test("when there is nothing", async () => {
    await expect(lab.start("n2", { ...lab.directory(), ...RESTORE })).rejects.toMatchObject({
      code: "SNAPSHOT_MISSING",
    });
  });
});
