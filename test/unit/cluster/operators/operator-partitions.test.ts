import { expect, test } from "vitest";

import { PartitionOperatorService } from "../../../../cluster/operators/operator-partitions.ts";
import type { OperatorServiceOptions } from "../../../../cluster/operators/operator-services.ts";
import { planInitialTable } from "../../../../cluster/placement/initial-placement.ts";
import type { NodeReport } from "../../../../cluster/placement/node-report.ts";
import {
  decodePartitionTable,
  encodePartitionTable,
} from "../../../../cluster/placement/partition-table-codec.ts";
import { findPlacement } from "../../../../cluster/placement/placement-table.ts";
import { placementNodes } from "../placement/placement-model.ts";

/** Operators' calls on a stored table whose partitions have no leader: no node reports one. */
function leaderless(nodeCount = 2) {
  const replication = { nodeCopies: 2, zoneCopies: 1 };
  const nodes = placementNodes(nodeCount);
  let contents = encodePartitionTable(planInitialTable({ partitionCount: 4, nodes, replication }));
  let version = 1;
  const metadata = {
    get: async () => ({ contents, version }),
    getLatest: async () => ({ contents, version }),
    put: async (_name: string, written: Uint8Array) => {
      contents = written;
      version += 1;
      return { isWritten: true, version };
    },
  };
  const members = nodes.map(({ nodeId }) => ({
    nodeId,
    nodeName: `n${nodeId}`,
    location: "",
    roles: ["worker", "log-server"],
    workerState: "active",
    storageState: "read-write",
  }));
  const cluster = { metadata, membership: { nodes: () => members }, calls: {} };
  const partitions = new PartitionOperatorService({ cluster } as unknown as OperatorServiceOptions);
  return { partitions, table: () => decodePartitionTable(contents, version) };
}

test("operators are told when a commit takes fewer nodes than the replication names", async () => {
  const { partitions } = leaderless(3);
  expect(await partitions.describeSmallQuorum()).toBeUndefined();

  await partitions.setConfig({ nodeCopies: 3 });

  expect(await partitions.describeSmallQuorum()).toMatch(/once 2 replicas .* needs 5 nodes/);
});

test("a leader is pinned while its partition has none; only a transfer needs one", async () => {
  const { partitions, table } = leaderless();
  const request = { partitionId: 3, nodeId: 2 };
  await expect(partitions.transfer(request)).rejects.toMatchObject({ code: "NOT_LEADER" });
  expect(await partitions.pin(request)).toEqual({ partitionId: 3, version: 2 });
  expect(findPlacement(table(), 3)?.pinnedNode).toBe(2);
});

test("a partition is not put where its only copy is just leaving", async () => {
  const { partitions, table } = leaderless();
  await partitions.setPlacement({ partitionId: 0, nodes: [2] });
  const leaving = findPlacement(table(), 0)?.leaving;
  expect(leaving).toEqual([{ replicaId: 1, nodeId: 1 }]);
  await expect(partitions.setPlacement({ partitionId: 0, nodes: [1] })).rejects.toMatchObject({
    code: "CONFLICT",
  });
  expect(findPlacement(table(), 0)?.leaving).toEqual(leaving);
});

test("a replica that is about to join does not make up for a lost majority", async () => {
  const { partitions, table } = leaderless();
  const [partition] = table().partitions;
  const [voter, joining] = partition?.replicas ?? [];
  const hasQuorum = async (voters: readonly (number | undefined)[]) => {
    const log = { votersOutgoing: [], lastTerm: 1, lastIndex: 1 };
    const state = { partitionId: 0, isStopped: false, ...log };
    const reports = [
      { nodeId: voter?.nodeId, replicas: [{ ...state, replicaId: voter?.replicaId, voters }] },
      { nodeId: joining?.nodeId, replicas: [{ ...state, ...joining, voters: [], lastIndex: 0 }] },
    ];
    return (await partitions.rows(reports as unknown as NodeReport[]))[0]?.hasQuorum;
  };

  expect(await hasQuorum([voter?.replicaId, 8, 9])).toBe(false);
  expect(await hasQuorum([voter?.replicaId])).toBe(true);
});

test("operators are told that two copies on two nodes survive no loss", async () => {
  const { partitions } = leaderless(2);
  expect(await partitions.describeSmallQuorum()).toMatch(/^The loss of either of the 2 nodes/);

  await partitions.setConfig({ nodeCopies: 1 });

  expect(await partitions.describeSmallQuorum()).toBeUndefined();
});
