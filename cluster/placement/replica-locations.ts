import type { ReplicaNodeLookup } from "../multiraft/multi-raft.ts";
import { allReplicas, type PlacementTable } from "./placement-table.ts";
import { raftGroupOfPartition } from "./replica-manager.ts";

/** The id of the metadata group. In this group, a replica's id equals its node's id. */
export const METADATA_GROUP = 0;

interface GroupLocations {
  readonly nodeByReplica: Map<number, number>;
  replicaByNode: Map<number, number>;
  /** Replicas that the newest table lists. */
  listed: ReadonlySet<number>;
  /**
   * The id that the partition's next replica will get. A smaller id that is not in `listed` belongs
   * to a removed replica.
   */
  nextReplicaId: number;
}

/** Maps replicas to nodes and back, according to the newest partition table. */
export class ReplicaLocations implements ReplicaNodeLookup {
  readonly #groups = new Map<number, GroupLocations>();

  /**
   * Applies a newer table. Removed replicas keep their mapping, since a replica never changes its
   * node.
   */
  update(table: PlacementTable): void {
    for (const partition of table.partitions) {
      const group = raftGroupOfPartition(partition.partitionId);
      const locations = this.#groups.get(group) ?? {
        nodeByReplica: new Map(),
        replicaByNode: new Map(),
        listed: new Set(),
        nextReplicaId: 0,
      };
      this.#groups.set(group, locations);
      locations.replicaByNode = new Map();
      const replicas = allReplicas(partition);
      locations.listed = new Set(replicas.map(({ replicaId }) => replicaId));
      locations.nextReplicaId = partition.nextReplicaId;
      for (const { replicaId, nodeId } of replicas) {
        locations.nodeByReplica.set(replicaId, nodeId);
        const known = locations.replicaByNode.get(nodeId) ?? 0;
        locations.replicaByNode.set(nodeId, Math.max(known, replicaId));
      }
    }
  }

  nodeOf(group: number, replicaId: number): number | undefined {
    if (group === METADATA_GROUP) return replicaId;
    return this.#groups.get(group)?.nodeByReplica.get(replicaId);
  }

  /**
   * True if the replica has been removed from the partition table. Its messages must be ignored:
   * after an unsafe recovery, abandoned replicas may come back and elect a leader before they learn
   * of their removal.
   */
  isGone(group: number, replicaId: number): boolean {
    const locations = this.#groups.get(group);
    if (locations === undefined || replicaId >= locations.nextReplicaId) return false;
    return !locations.listed.has(replicaId);
  }

  replicaOn(group: number, nodeId: number): number | undefined {
    if (group === METADATA_GROUP) return nodeId;
    return this.#groups.get(group)?.replicaByNode.get(nodeId);
  }
}
