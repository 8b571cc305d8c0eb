// One node of three has no space left for its log. The others have, so that nobody should notice.
import { join } from "node:path";

import { afterEach, beforeEach, expect, test } from "vitest";

import { createLogDisk } from "../../../../cluster/log-store/log-disk.ts";
import { openDirectoryFiles } from "../../../../cluster/membership/directory-files.ts";
import { deferToNextLoopTurn } from "../../../../cluster/node/runtime.ts";
import { FaultyDisk } from "../log-store/faulty-disk.ts";
import { NodeHarness, type TestNode, until } from "./node-harness.ts";

const PARTITIONS = [0, 1, 2, 3];

let harness: NodeHarness;

beforeEach(() => {
  harness = new NodeHarness();
});

afterEach(async () => {
  await harness.close();
});

function ledBy(node: TestNode): readonly number[] {
  return PARTITIONS.filter((partitionId) => harness.leaderOf(partitionId) === node);
}

/** Starts a node again on a disk whose faults the test decides. */
async function restartOnFaultyDisk(node: TestNode): Promise<FaultyDisk> {
  await node.stop();
  const disk = new FaultyDisk(join(node.directory, "log-store"));
  await node.start({
    platform: {
      files: openDirectoryFiles(node.directory),
      logDisk: disk,
      snapshotDisk: createLogDisk(join(node.directory, "snapshots")),
      defer: deferToNextLoopTurn,
    },
  });
  return disk;
}

test("a leader whose disk is full hands over, and leads again when there is space", async () => {
  // Restarted: the founder, which leads the metadata at first.
  const [victim] = await harness.startThree();
  const disk = await restartOnFaultyDisk(victim);
  for (const id of PARTITIONS) await harness.write(id, "before");

  // Leaders are still being spread, so the node gets the record in the turn in which it leads.
  const { partitionId } = await until(() => {
    const [id] = ledBy(victim);
    if (id === undefined) return undefined;
    disk.writeError = "ENOSPC";
    if (victim.machines.get(id)?.propose("while it gets full") === "accepted") {
      return { partitionId: id };
    }
    disk.writeError = undefined;
    return undefined;
  }, "a leader on the node");
  await until(() => PARTITIONS.every((id) => harness.leaderOf(id) !== undefined));
  await until(() => ledBy(victim).length === 0, "other leaders");
  for (const id of PARTITIONS) await harness.write(id, "meanwhile");

  expect(ledBy(victim)).toEqual([]);
  disk.writeError = undefined;
  await until(() => ledBy(victim).length > 0, "a leader on the node again");
  await harness.write(partitionId, "after");
  const { records } = await harness.leadingMachine(partitionId);
  await harness.replicated(partitionId, records);
  expect(records).toEqual(["before", "while it gets full", "meanwhile", "after"]);
});
