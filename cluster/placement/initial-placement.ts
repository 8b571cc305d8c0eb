import { assert } from "#base/assert";
import { uniformPartitionKeyRange } from "#partitioning";
import { chooseNodes, machineCount, NodeReplicaCounts, type PlacementNode } from "./node-choice.ts";
import type { PartitionPlacement, PlacementTable } from "./placement-table.ts";
import { type Replication, voterCountFor } from "./replication.ts";

/** The input for planning the first partition table of a new cluster. */
export interface InitialPlacementInput {
  readonly partitionCount: number;
  readonly nodes: readonly PlacementNode[];
  readonly replication: Replication;
}

/** Plans the first partition table: equal ranges, replicas spread over zones and nodes. */
export function planInitialTable(input: InitialPlacementInput): PlacementTable {
  const { partitionCount, replication } = input;
  const candidates = input.nodes.filter((node) => node.isEligible && !node.isGone);
  assert(candidates.length > 0, "a partition has at least one replica");
  const count = voterCountFor(replication, machineCount(candidates));
  const loads = new NodeReplicaCounts();
  const partitions: PartitionPlacement[] = [];
  for (let partitionId = 0; partitionId < partitionCount; partitionId++) {
    const rotation = partitionId;
    const nodes = chooseNodes({ count, replication, candidates, taken: [], loads, rotation });
    for (const node of nodes) loads.add(node, 1);
    // Initial replicas use their node's id as replica id. Later replicas get ids that were never
    // used.
    const replicas = nodes.map(({ nodeId }) => ({ replicaId: nodeId, nodeId }));
    const initialVoters = replicas.map(({ replicaId }) => replicaId);
    partitions.push({
      partitionId,
      keys: uniformPartitionKeyRange(partitionId, partitionCount),
      replicas,
      leaving: [],
      initialVoters,
      nextReplicaId: Math.max(...initialVoters) + 1,
      pinnedNode: undefined,
      isLeadershipFrozen: false,
      isPlacementFrozen: false,
    });
  }
  return { version: 0, replication, partitions };
}
