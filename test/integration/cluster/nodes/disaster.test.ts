// What operators can still do when a majority is lost for good.
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";

import type { RecoverReply } from "../../../../cluster/operators/replies.ts";
import { LogHarness } from "../log-store/log-harness.ts";
import type { InProcessNetwork } from "./in-process-network.ts";
import { NodeHarness, type TestNode, until } from "./node-harness.ts";

let harness: NodeHarness;

beforeEach(() => {
  harness = new NodeHarness();
});

afterEach(async () => {
  await harness.close();
});

/** Lets a stopped node have seen more elections of partition 0 than it has. */
async function raiseTerm(node: TestNode, term: number): Promise<void> {
  const logs = await LogHarness.open(join(node.directory, "log-store"), {
    segmentBytes: 64 * 1024,
  });
  await logs.append(1, [], term);
  await logs.store.close();
}

function metadataVoters(node: TestNode): readonly number[] {
  return node.running.replicaStatus()[0]?.voters ?? [];
}

test("a partition that lost its majority goes on from a survivor, and grows again", async () => {
  // Five nodes: the metadata survives the loss of two, partitions on three nodes do not.
  await harness.startThree();
  const [fourth, fifth] = harness.add("n4", "n5") as [TestNode, TestNode];
  await Promise.all([fourth.start(), fifth.start()]);
  await until(() => harness.nodes.some((node) => metadataVoters(node).length === 5));
  await harness.settled(3);
  await harness.write(0, "kept");
  await harness.replicated(0, ["kept"]);
  const holders = await until(() => harness.membersOf(0));
  const [survivor, ...lost] = harness.nodes.filter(({ nodeId }) => holders.includes(nodeId)) as [
    TestNode,
    ...TestNode[],
  ];
  await expect(
    survivor.ask("partitions.unsafeRecover", { partitionId: 0, acceptDataLoss: true }),
  ).rejects.toMatchObject({ code: "CONFLICT" });
  const lostIds = lost.map(({ nodeId }) => nodeId);
  await Promise.all(lost.map((node) => node.stop()));
  await until(() => survivor.running.membership.nodes().filter((n) => n.isAlive).length === 3);
  await expect(survivor.ask("partitions.unsafeRecover", { partitionId: 0 })).rejects.toMatchObject({
    code: "INVALID_REQUEST",
  });
  const reply = await survivor.ask("partitions.unsafeRecover", {
    partitionId: 0,
    acceptDataLoss: true,
  });
  expect(reply).toMatchObject({ recoveredFrom: { nodeId: survivor.nodeId } });
  // It may have taken another entry since it reported.
  const { lastIndex } = (reply as unknown as RecoverReply).recoveredFrom;
  const [setBack, ...others] = survivor.machines.get(0)?.setBacks ?? [];
  expect(setBack).toBeGreaterThanOrEqual(lastIndex);
  expect(others).toEqual([]);
  await until(() => survivor.machines.get(0)?.leadership.isLeader === true);
  // Its term is beyond all elections that it may have missed: by that, backups know what is new.
  expect(survivor.machines.get(0)?.log.term).toBeGreaterThan(1_000_000);
  await harness.write(0, "after");
  const members = await until(() => harness.membersOf(0)?.length === 3 && harness.membersOf(0));
  expect(members.some((nodeId) => lostIds.includes(nodeId))).toBe(false);
  await harness.replicated(0, ["kept", "after"]);
  expect(await survivor.ask("metadata.list", { prefix: "unsafe" })).toEqual({
    names: ["unsafe_recoveries"],
  });
  // The lost ones come back, and what they had of the partition is deleted.
  await Promise.all(lost.map((node) => node.start()));
  await until(() => lost.every(({ dropped }) => dropped.includes(0)));
  await harness.write(0, "last");
  await harness.replicated(0, ["kept", "after", "last"]);
});

test("an old majority that comes back cannot overrule the survivor", async () => {
  await harness.startThree();
  const [fourth, fifth] = harness.add("n4", "n5") as [TestNode, TestNode];
  await Promise.all([fourth.start(), fifth.start()]);
  await until(() => harness.nodes.some((node) => metadataVoters(node).length === 5));
  await harness.settled(3);
  await harness.write(0, "kept");
  await harness.replicated(0, ["kept"]);
  const holders = await until(() => harness.membersOf(0));
  const [survivor, ...lost] = harness.nodes.filter(({ nodeId }) => holders.includes(nodeId)) as [
    TestNode,
    ...TestNode[],
  ];
  const lostIds = lost.map(({ nodeId }) => nodeId);
  await Promise.all(lost.map((node) => node.stop()));
  await until(() => survivor.running.membership.nodes().filter((n) => n.isAlive).length === 3);
  await survivor.ask("partitions.unsafeRecover", { partitionId: 0, acceptDataLoss: true });
  await harness.write(0, "after");

  // They find each other and the survivor, and do not hear that they were given up.
  const network = harness.network as InProcessNetwork;
  let arrived = 0;
  network.passes = (from, to, group) => {
    if (lostIds.includes(from) === lostIds.includes(to)) return true;
    if (group === 1 && to === survivor.nodeId) arrived++;
    return group === 1;
  };
  for (const node of lost) await raiseTerm(node, 2 ** 30);
  await Promise.all(lost.map((node) => node.start()));
  // Every election raises their term, which is beyond that of the survivor already.
  for (const next of [...lost, ...lost]) {
    const leader = (): TestNode | undefined =>
      lost.find((node) => node.machines.get(0)?.leadership.isLeader === true);
    await until(leader);
    if (leader() === next) continue;
    await until(() => {
      leader()?.machines.get(0)?.log.transferLeadership(next.nodeId);
      return leader() === next;
    });
  }
  await until(() =>
    lost.some((node) => node.machines.get(0)?.propose("of another history") === "accepted"),
  );
  await until(() => lost.every((node) => node.machines.get(0)?.records.length === 2));
  const before = arrived;
  await until(() => arrived > before + 2);
  const others = harness.nodes.filter((node) => !lost.includes(node));
  await until(() => {
    const leader = others.find((node) => node.machines.get(0)?.leadership.isLeader === true);
    return leader?.machines.get(0)?.propose("meanwhile") === "accepted";
  });
  await until(() => others.some((node) => node.machines.get(0)?.records.includes("meanwhile")));
  network.passes = () => true;

  await until(() => lost.every(({ dropped }) => dropped.includes(0)));
  await harness.replicated(0, ["kept", "after", "meanwhile"]);
  expect(harness.nodes.flatMap(({ failures }) => failures)).toEqual([]);
});

test("metadata that lost its majority goes on with one node, and takes in new ones", async () => {
  const [first, second, third] = await harness.startThree();
  await until(() => harness.nodes.some((node) => metadataVoters(node).length === 3));
  for (let p = 0; p < 4; p++) await harness.write(p, "kept");
  for (let p = 0; p < 4; p++) await harness.replicated(p, ["kept"]);
  const lostNodes = [second.nodeId, third.nodeId];
  await Promise.all([first, second, third].map((node) => node.stop()));
  second.wipe();
  third.wipe();
  await first.start({ recoverMetadata: { lostNodes } });
  for (let partitionId = 0; partitionId < 4; partitionId++) {
    await first.ask("partitions.unsafeRecover", { partitionId, acceptDataLoss: true });
  }
  await Promise.all([second.start(), third.start()]);
  await harness.settled(3);
  for (let p = 0; p < 4; p++) {
    await harness.write(p, "after");
    await harness.replicated(p, ["kept", "after"]);
  }
  expect(first.running.membership.nodes().map(({ nodeId }) => nodeId)).not.toContain(lostNodes[0]);
  await until(() => harness.nodes.some((node) => metadataVoters(node).length === 3));
});
