import type { Replica } from "../multiraft/replica.ts";
import { METADATA_GROUP } from "../placement/replica-locations.ts";

/** The fields of a replica that are needed to find the nodes of its group's members. */
export type ReplicaMembershipView = Pick<
  Replica,
  "group" | "replicaId" | "appliedIndex" | "nodeOf"
> & {
  readonly log: Pick<Replica["log"], "confStateAt">;
};

/**
 * Returns the nodes whose failure this node must detect immediately: those that share a partition
 * with it, and its fellow voters in the metadata group. A learner of the metadata group does not
 * need to watch that group's nodes.
 */
export function findGroupPeerNodes(
  replicas: readonly ReplicaMembershipView[],
): ReadonlySet<number> {
  const nodes = new Set<number>();
  for (const replica of replicas) {
    // Include the members of both the applied configuration and the newest configuration in the
    // log, since the former stays in effect until the latter is applied.
    for (const index of [replica.appliedIndex, Number.POSITIVE_INFINITY]) {
      const confState = replica.log.confStateAt(index);
      const voters = [...confState.voters, ...confState.votersOutgoing];
      const isMetadata = replica.group === METADATA_GROUP;
      if (isMetadata && !voters.includes(replica.replicaId)) continue;
      const learners = isMetadata ? [] : [...confState.learners, ...confState.learnersNext];
      for (const member of [...voters, ...learners]) {
        const nodeId = replica.nodeOf(member);
        if (nodeId !== undefined) nodes.add(nodeId);
      }
    }
  }
  return nodes;
}
