/** What replies mean: the figures that several commands show. */
import type { MemberReply, NodeReply, PartitionReply } from "#cluster";
import { OperatorError, usageError } from "./operator-error.ts";
import { splitList } from "./operator-values.ts";

/** What a replica is in its group. */
export function modeOf(partition: PartitionReply, member: MemberReply): string {
  if (member.role === undefined) return "-";
  if (member.role === "leader") return "Leader";
  const leader = leaderOf(partition);
  const { replicaId } = member;
  if (leader?.learners?.includes(replicaId) === true) return "Learner";
  if (leader?.voters?.includes(replicaId) === true) return "Voter";
  return leader === undefined ? "Voter" : "Waiting";
}

/** Whether a replica takes part. */
export function statusOf(partition: PartitionReply, member: MemberReply): string {
  if (member.role === undefined) return "Unreachable";
  if (member.isStopped === true) return "Stopped";
  if (member.isRestoring === true) return "Restoring";
  const isLeaving = partition.leaving.some(({ replicaId }) => replicaId === member.replicaId);
  return isLeaving ? "Leaving" : "Active";
}

/** The member that leads, as it reports itself. */
export function leaderOf({ leaderNode, members, term }: PartitionReply): MemberReply | undefined {
  return members.find(
    (member) => member.nodeId === leaderNode && member.role === "leader" && member.term === term,
  );
}

/** How far a replica's log is known to agree with the leader's. */
export function matchOf(partition: PartitionReply, member: MemberReply): number | undefined {
  const known = leaderOf(partition)?.members?.find(({ replicaId }) => {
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

export function choosePartitions(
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
