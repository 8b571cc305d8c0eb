import type { Condition } from "#base/conditions";
import type { ReplicaStatus } from "../multiraft/replica-status.ts";
import type { ObservedGroup } from "./plan-placement.ts";

/** Service under which every node tells how its replicas are doing. */
export const NODE_REPORT_SERVICE = "cluster.report";

/** Group of the metadata in reports; partitions count from zero. */
export const METADATA_PARTITION = -1;

/** What a leader knows of a member of its group. */
export interface MemberReport {
  readonly replicaId: number;
  readonly nodeId?: number | undefined;
  readonly match: number;
  readonly state: string;
}

/** One replica of one node; everything is a JSON value. */
export interface ReplicaReport {
  /** -1 for the metadata group. */
  readonly partitionId: number;
  readonly replicaId: number;
  readonly role: string;
  readonly term: number;
  readonly leaderNode?: number | undefined;
  readonly commit: number;
  readonly applied: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** Term of the last entry; with it, logs can be compared. */
  readonly lastTerm: number;
  readonly voters: readonly number[];
  readonly votersOutgoing: readonly number[];
  readonly learners: readonly number[];
  /** Empty unless this replica leads. */
  readonly members: readonly MemberReport[];
  readonly isQuiescent: boolean;
  readonly isRestoring: boolean;
  readonly isStopped: boolean;
}

/** One node as it sees itself. */
export interface NodeReport {
  readonly nodeId: number;
  readonly nodeName: string;
  readonly generation: number;
  readonly uptimeMs: number;
  readonly storageState: string;
  /** True once the node gives its leaders away to stop. */
  readonly isStopping: boolean;
  /** True until the node serves clients; builds before this field leave it out. */
  readonly isStarting?: boolean;
  /** Version of the partition table that the node has applied; zero for none. */
  readonly tableVersion: number;
  readonly replicas: readonly ReplicaReport[];
  /** Its wall clock when it answered; builds before this field leave it out. */
  readonly clockMs?: number;
  /** What is wrong there; builds before this field leave it out. */
  readonly conditions?: readonly Condition[];
  /** Kept apart, since commands of earlier builds call a cluster with any condition degraded. */
  readonly notices?: readonly Condition[];
  /** Newest stored format that it knows; builds before this field know the first one. */
  readonly format?: number;
}

/** Whether a node can take leaderships: it does not stop, and has space for its log. */
export function canLead({ isStopping, storageState }: NodeReport): boolean {
  return !isStopping && storageState === "ready";
}

/** Whether a node's replica of a partition can lead: it has its state, and knows of its vote. */
export function mayLead(node: NodeReport, partitionId: number): boolean {
  const replica = node.replicas.find((each) => each.partitionId === partitionId);
  return replica?.isRestoring === false && replica.voters.includes(replica.replicaId);
}

export function reportReplica(
  partitionId: number,
  status: ReplicaStatus,
  nodeOf: (replicaId: number) => number | undefined,
): ReplicaReport {
  const { confState } = status;
  return {
    partitionId,
    replicaId: status.replicaId,
    role: status.role,
    term: status.term,
    leaderNode: status.leaderNode,
    commit: status.commit,
    applied: status.applied,
    firstIndex: status.firstIndex,
    lastIndex: status.lastIndex,
    lastTerm: status.lastTerm,
    voters: confState.voters,
    votersOutgoing: confState.votersOutgoing,
    learners: [...confState.learners, ...confState.learnersNext],
    members: status.progress.map(({ id, match, state }) => ({
      replicaId: id,
      nodeId: nodeOf(id),
      match,
      state,
    })),
    isQuiescent: status.isQuiescent,
    isRestoring: status.isRestoring,
    isStopped: status.isStopped,
  };
}

/** A leader's report of its group, and the node that it is on. */
export interface LeaderReport extends ReplicaReport {
  readonly nodeId: number;
}

/** The reports of leaders by partition; of two that claim to lead, that of the higher term. */
export function leadersOf(reports: readonly NodeReport[]): ReadonlyMap<number, LeaderReport> {
  const leaders = new Map<number, LeaderReport>();
  for (const { nodeId, replicas } of reports) {
    for (const replica of replicas) {
      if (replica.role !== "leader" || replica.isStopped) continue;
      const known = leaders.get(replica.partitionId);
      if (known === undefined || known.term < replica.term) {
        leaders.set(replica.partitionId, { ...replica, nodeId });
      }
    }
  }
  return leaders;
}

/** The membership of a group, from its leader's report and those of its voters. */
export function observedGroup(report: LeaderReport, reports: readonly NodeReport[]): ObservedGroup {
  const { voters, votersOutgoing, learners } = report;
  const allVoters = [...new Set([...voters, ...votersOutgoing])];
  return {
    leaderNode: report.nodeId,
    voters: allVoters,
    members: [...new Set([...allVoters, ...learners])],
    isJoint: votersOutgoing.length > 0,
    isKnown: isKnown(report, reports),
  };
}

/** Whether the metadata may need the vote of a node; true while this is unknown. */
export function holdsMetadataVote(nodeId: number, reports: readonly NodeReport[]): boolean {
  const leader = leadersOf(reports).get(METADATA_PARTITION);
  if (leader === undefined) return true;
  const { voters, isKnown } = observedGroup(leader, reports);
  return !isKnown || voters.includes(nodeId);
}

/** Whether the voters of a group go by the membership that its leader reports. */
function isKnown(leader: LeaderReport, reports: readonly NodeReport[]): boolean {
  const asked = reports
    .flatMap(({ replicas }) => replicas)
    .filter(
      ({ partitionId, replicaId, isStopped }) =>
        partitionId === leader.partitionId && leader.voters.includes(replicaId) && !isStopped,
    );
  const membership = membershipOf(leader);
  const isAgreed = asked.every((replica) => membershipOf(replica) === membership);
  return isAgreed && asked.length > leader.voters.length / 2;
}

function membershipOf({ voters, votersOutgoing, learners }: ReplicaReport): string {
  const sets = [voters, votersOutgoing, learners];
  return JSON.stringify(sets.map((ids) => ids.toSorted((left, right) => left - right)));
}
