import { expect, test } from "vitest";
import { encodeJson } from "#base/json-bytes";
import { RecoveryOperatorService } from "../../../../cluster/operators/operator-recovery.ts";
import { planInitialTable } from "../../../../cluster/placement/initial-placement.ts";
import { encodePartitionTable } from "../../../../cluster/placement/partition-table-codec.ts";
import { stub } from "../../stub.ts";
import { placementNodes } from "../placement/placement-model.ts";

const EMPTY = { partitionId: 0, replicaId: 1, voters: [], votersOutgoing: [] };

test.each([
  [[], undefined, /^No replica of partition 0 answers\. .* restore a backup/],
  [[EMPTY], undefined, /^Partition 0 has only an empty replica on node 1\./],
  [[EMPTY], 1, /^Partition 0 has only an empty replica on node 1\./],
  [[EMPTY], 2, /^No replica of partition 0 answers on node 2\. /],
])("an unsafe recovery without data says what is left (%#)", async (replicas, nodeId, text) => {
  const replication = { nodeCopies: 2, zoneCopies: 1 };
  const table = planInitialTable({ partitionCount: 1, nodes: placementNodes(3), replication });
  const cluster = {
    metadata: { get: async () => ({ contents: encodePartitionTable(table), version: 1 }) },
    membership: { nodes: () => [{ nodeId: 1, isAlive: true }] },
    calls: { call: async () => encodeJson({ nodeId: 1, replicas }) },
  };
  const service = new RecoveryOperatorService(stub({ cluster }));

  const recovered = service.unsafeRecover({ partitionId: 0, nodeId, acceptDataLoss: true });

  await expect(recovered).rejects.toThrow(text);
});

test.each([
  ["has not started", []],
  ["has stopped", [{ ...EMPTY, replicaId: 2, voters: [1, 2, 3], isStopped: true }]],
])("an unsafe recovery waits for a node whose replica %s", async (_, replicas) => {
  const replication = { nodeCopies: 2, zoneCopies: 1 };
  const table = planInitialTable({ partitionCount: 1, nodes: placementNodes(3), replication });
  const survivor = { ...EMPTY, voters: [1, 2, 3] };
  const call = async ({ nodeId }: { nodeId: number }) =>
    encodeJson({ nodeId, replicas: nodeId === 1 ? [survivor] : replicas });
  const cluster = {
    metadata: { get: async () => ({ contents: encodePartitionTable(table), version: 1 }) },
    membership: { nodes: () => [1, 2].map((nodeId) => ({ nodeId, isAlive: true })) },
    calls: { call },
  };
  const service = new RecoveryOperatorService(stub({ cluster }));

  const recovered = service.unsafeRecover({ partitionId: 0, acceptDataLoss: true });

  await expect(recovered).rejects.toThrow(/^Node 2 answers, but its replica of partition 0 does/);
});
