/** Interprets the cluster's status replies for the commands that display them. */
import type { NodeReply, PartitionReplicaReply, PartitionReply } from "#cluster";
import { OperatorError, usageError } from "./operator-error.ts";
import { splitList } from "./operator-values.ts";

/** Returns a replica's role in its Raft group, for the MODE column. */
export function replicaRoleLabel(partition: PartitionReply, member: PartitionReplicaReply): string {
  if (member.role === undefined) return "-";
  if (member.role === "leader") return "Leader";
  const leader = findLeaderMember(partition);
  const { replicaId } = member;
  if (leader?.learners?.includes(replicaId) === true) return "Learner";
  if (leader?.voters?.includes(replicaId) === true) return "Voter";
  return leader === undefined ? "Voter" : "Waiting";
}

/** Returns whether and how a replica takes part in its group, for the STATUS column. */
export function replicaStatusLabel(
  partition: PartitionReply,
  member: PartitionReplicaReply,
): string {
  if (member.role === undefined) return "Unreachable";
  if (member.isStopped === true) return "Stopped";
  if (member.isRestoring === true) return "Restoring";
  const isLeaving = partition.leaving.some(({ replicaId }) => replicaId === member.replicaId);
  return isLeaving ? "Leaving" : "Active";
}

/**
 * Returns the leader's member entry, provided that it reports itself as leader of the current term.
 */
export function findLeaderMember({
  leaderNode,
  members,
  term,
}: PartitionReply): PartitionReplicaReply | undefined {
  return members.find(
    (member) => member.nodeId === leaderNode && member.role === "leader" && member.term === term,
  );
}

/** Returns the index up to which the replica's log is known to match the leader's. */
export function matchIndexOf(
  partition: PartitionReply,
  member: PartitionReplicaReply,
): number | undefined {
  const known = findLeaderMember(partition)?.members?.find(({ replicaId }) => {
    return replicaId === member.replicaId;
  });
  return known?.match;
}

/**
 * Finds nodes by id (`N3`, `3`) or name, in the order given, each once.
 *
 * @throws OperatorError `NODE_UNKNOWN`, `AMBIGUOUS` when one node's name is another one's id,
 *   `USAGE` when the references are blank
 */
export function resolveNodes<N extends NodeReply>(
  nodes: readonly N[],
  references: readonly string[],
): N[] {
  const names = splitList(references);
  if (names.length === 0) {
    throw usageError(`"${references.join(" ")}" names no node: give its id or its name`);
  }
  return [...new Set(names.map((reference) => resolveNode(nodes, reference)))];
}

function resolveNode<N extends NodeReply>(nodes: readonly N[], reference: string): N {
  const id = /^N?(\d+)$/.exec(reference)?.[1];
  const byId = nodes.find(({ nodeId }) => id !== undefined && nodeId === Number(id));
  const byName = nodes.find(({ nodeName }) => nodeName === reference);
  const found = byId ?? byName;
  if (found === undefined) {
    throw new OperatorError("NODE_UNKNOWN", `The cluster has no node "${reference}"`);
  }
  if (byName !== undefined && byName !== found) {
    const text = `"${reference}" is the id of node "${found.nodeName}" and the name of another one`;
    const advice = `Write N${found.nodeId} or N${byName.nodeId}`;
    throw new OperatorError("AMBIGUOUS", text, { advice });
  }
  return found;
}

export function selectPartitionsById(
  partitions: readonly PartitionReply[],
  ids: readonly number[],
): readonly PartitionReply[] {
  if (ids.length === 0) return partitions;
  return ids.map((id) => {
    const found = partitions.find(({ partitionId }) => partitionId === id);
    if (found !== undefined) return found;
    throw new OperatorError("PARTITION_UNKNOWN", `There is no partition ${id}`);
  });
}
