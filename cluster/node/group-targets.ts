import { findDrainedMachines, machineOf } from "../membership/machines.ts";
import {
  mayHoldReplicas,
  mayVoteOnMetadata,
  type NodeRecord,
} from "../membership/nodes-document.ts";
import { planMetadataMembers } from "../metadata/plan-voters.ts";
import type { ReplicaStatus } from "../multiraft/replica-status.ts";
import type { ClusterDocuments } from "../placement/cluster-documents.ts";
import { voterSpreadOf } from "../placement/failure-domains.ts";
import { findNeededReplicas } from "../placement/needed-replicas.ts";
import { findPlacement } from "../placement/placement-table.ts";
import type { TargetMembership } from "../placement/raft-group-controller.ts";
import { METADATA_GROUP } from "../placement/replica-locations.ts";

export interface NodeLiveness {
  isAlive(nodeId: number): boolean;
  /**
   * Whether a node counts as permanently lost: an operator has marked it so, or it has been dead
   * too long.
   */
  isGone(record: NodeRecord): boolean;
}

/** Returns the members that a group should have, or `undefined` while that is unknown. */
export function targetMembershipOf(
  documents: ClusterDocuments,
  status: ReplicaStatus,
  liveness: NodeLiveness,
): TargetMembership | undefined {
  if (status.group === METADATA_GROUP) return metadataTarget(documents, status, liveness);
  const { placement } = documents;
  const partition = placement && findPlacement(placement, status.group - 1);
  const version = targetMembershipVersion(documents, status.group);
  if (partition === undefined || version === undefined) return undefined;
  const voters = partition.replicas.map(({ replicaId }) => replicaId);
  return { voters, learners: [], version };
}

/**
 * Returns a version that changes whenever a group's target membership does. Returns `undefined` for
 * the metadata group, whose target the documents alone do not determine, and while there is no
 * partition table.
 */
export function targetMembershipVersion(
  { placement }: ClusterDocuments,
  group: number,
): string | undefined {
  return group === METADATA_GROUP || placement === undefined
    ? undefined
    : String(placement.version);
}

/** False while a partition's group would lose a voter that the partition cannot spare. */
export function maySpareLeaving(
  { nodes: document, placement }: ClusterDocuments,
  { group, confState }: ReplicaStatus,
  liveness: NodeLiveness,
): boolean {
  const partition = placement && findPlacement(placement, group - 1);
  if (document === undefined || placement === undefined || partition === undefined) return false;
  const nodes = document.nodes.map((record) => ({
    nodeId: record.nodeId,
    zone: record.location,
    machine: machineOf(record),
    isEligible: mayHoldReplicas(record),
    isAlive: liveness.isAlive(record.nodeId),
    isGone: liveness.isGone(record),
  }));
  return findNeededReplicas(partition, confState.voters, placement.replication, nodes).length === 0;
}

function metadataTarget(
  { nodes: document, placement }: ClusterDocuments,
  { confState }: ReplicaStatus,
  liveness: NodeLiveness,
): TargetMembership | undefined {
  if (document === undefined) return undefined;
  const drained = findDrainedMachines(document.nodes);
  const nodes = document.nodes.map((record) => ({
    nodeId: record.nodeId,
    machine: machineOf(record),
    isFirst: machineOf(record) === record.nodeName,
    mayVote: mayVoteOnMetadata(record),
    isDrained: drained.has(machineOf(record)),
    isAlive: liveness.isAlive(record.nodeId),
    isGone: liveness.isGone(record),
  }));
  const spread = placement && voterSpreadOf(placement.replication, document.nodes);
  const members = planMetadataMembers(nodes, confState.voters, spread);
  return { ...members, version: JSON.stringify(members) };
}
