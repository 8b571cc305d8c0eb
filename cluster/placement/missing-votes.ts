/** Finds the groups that count on a node which cannot yet stand in for another member. */
import type { PartitionReplica } from "#partitioning";
import { machineOf } from "../membership/machines.ts";
import { mayHoldReplicas, type NodeRecord } from "../membership/nodes-document.ts";
import { isLoneVoter } from "../multiraft/lone-member.ts";
import type { Replica } from "../multiraft/replica.ts";
import type { ReplicaStatus } from "../multiraft/replica-status.ts";
import { METADATA_PARTITION } from "./node-report.ts";
import { allReplicas, type PlacementTable } from "./placement-table.ts";
import { voterCountFor } from "./replication.ts";

export interface MissingVotes {
  /** The partitions that wait for this node. The metadata is `METADATA_PARTITION`. */
  readonly partitionIds: readonly number[];
  /** The nodes that this machine replaces, while a group still lists them. */
  readonly replacedNodeIds: readonly number[];
}

export interface VoteSources {
  readonly self: Pick<NodeRecord, "nodeId" | "nodeName" | "machine">;
  readonly nodes: readonly NodeRecord[];
  readonly placement: PlacementTable;
  /** The nodes that should vote on the metadata. */
  readonly metadataVoters: readonly number[];
  /** This node's replicas that have caught up since its start. */
  readonly caughtUp: readonly ReplicaStatus[];
  isAlive(nodeId: number): boolean;
}

/**
 * The table alone does not show what counts on a node, since the controller changes only a few
 * partitions at a time. The others still list the node that it replaces, or lack a replica.
 */
export function findMissingVotes(sources: VoteSources): MissingVotes {
  const { self, nodes, placement, metadataVoters, caughtUp, isAlive } = sources;
  const local = nodes.filter((node) => machineOf(node) === machineOf(self));
  const eligible = nodes.filter(mayHoldReplicas);
  const voterCount = voterCountFor(placement.replication, new Set(eligible.map(machineOf)).size);
  const isOwn = ({ nodeId }: { readonly nodeId: number }) => nodeId === self.nodeId;
  const isMissing = (
    partitionId: number,
    replicaId: number,
    target: readonly PartitionReplica[],
  ) => {
    const status = caughtUp.find(({ group }) => group === partitionId + 1);
    if (status?.replicaId !== replicaId || status.isStopped || status.isRestoring) return true;
    const { voters, votersOutgoing } = status.confState;
    // Newcomers are promoted together, so one that is down would keep all others unready.
    const isBlocked = target.some(
      (it) => !voters.includes(it.replicaId) && !isOwn(it) && !isAlive(it.nodeId),
    );
    const mustVote = !isBlocked && target.some((each) => each.replicaId === replicaId);
    return mustVote && (!voters.includes(replicaId) || votersOutgoing.length > 0);
  };
  const waiting = placement.partitions.filter((partition) => {
    const { partitionId, replicas, isPlacementFrozen } = partition;
    const own = allReplicas(partition).find(isOwn);
    if (own !== undefined) return isMissing(partitionId, own.replicaId, replicas);
    if (isPlacementFrozen || replicas.length >= voterCount || !eligible.some(isOwn)) return false;
    return !replicas.some(({ nodeId }) => local.some((node) => node.nodeId === nodeId));
  });
  const partitionIds = waiting.map(({ partitionId }) => partitionId);
  const ofMetadata = metadataVoters.map((nodeId) => ({ nodeId, replicaId: nodeId }));
  if (isMissing(METADATA_PARTITION, self.nodeId, ofMetadata)) {
    partitionIds.unshift(METADATA_PARTITION);
  }
  return {
    partitionIds,
    replacedNodeIds: findReplaced(local, sources).map(({ nodeId }) => nodeId),
  };
}

/**
 * The controller drops the record of a replaced node once no group lists it. In a document from
 * before this node has joined, that record is not marked as gone yet. A machine that returns empty
 * with fewer threads leaves nodes whose names nobody takes; they are older than all that run.
 */
function findReplaced(local: readonly NodeRecord[], { self, placement, isAlive }: VoteSources) {
  const others = local.filter(({ nodeId }) => nodeId !== self.nodeId);
  const oldestId = Math.min(self.nodeId, ...others.map(({ nodeId }) => nodeId).filter(isAlive));
  const holders = new Set(placement.partitions.flatMap(allReplicas).map(({ nodeId }) => nodeId));
  return others.filter(
    ({ nodeId, nodeName, storageState }) =>
      storageState === "gone" ||
      nodeName === self.nodeName ||
      (nodeId < oldestId && holders.has(nodeId)),
  );
}

/** Remembers which replicas have caught up. Each does so once, so that load cannot hold it back. */
export class CaughtUpReplicas {
  readonly #done = new WeakSet<Replica>();

  has(replica: Replica | undefined): boolean {
    return replica !== undefined && this.#done.has(replica);
  }

  /** Resolves when a replica has applied what its leader has committed now, or finds no leader. */
  async catchUp(replica: Replica): Promise<void> {
    if (this.#done.has(replica)) return;
    try {
      if (!isLoneVoter(replica.status().confState, replica.replicaId)) await replica.readIndex();
      this.#done.add(replica);
    } catch {
      // The replica counts as missing, and the caller asks again.
    }
  }
}
