import type { Condition } from "#base/conditions";
import type { Vitals } from "#transport";
import type { ReplicaStatus } from "../multiraft/replica-status.ts";
import type { ObservedGroup } from "./plan-placement.ts";

/** The node-to-node service that returns a node's report on itself and its replicas. */
export const NODE_REPORT_SERVICE = "cluster.report";

/**
 * The partition id that stands for the metadata group in reports. Real partitions start at zero.
 */
export const METADATA_PARTITION = -1;

/** The replication progress of a group member, as its leader reports it. */
export interface MemberReport {
  readonly replicaId: number;
  readonly nodeId?: number | undefined;
  readonly match: number;
  readonly state: string;
}

/** The status of one replica in a node's report. All fields are JSON values. */
export interface ReplicaReport {
  /** The partition's id, or -1 for the metadata group. */
  readonly partitionId: number;
  readonly replicaId: number;
  readonly role: string;
  readonly term: number;
  readonly leaderNode?: number | undefined;
  readonly commit: number;
  readonly applied: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The term of the last entry, which is needed to compare logs. */
  readonly lastTerm: number;
  readonly voters: readonly number[];
  readonly votersOutgoing: readonly number[];
  readonly learners: readonly number[];
  /** The replication progress of the group's members. Empty unless this replica leads. */
  readonly members: readonly MemberReport[];
  readonly isQuiescent: boolean;
  readonly isRestoring: boolean;
  readonly isStopped: boolean;
}

/** A node's report on its own status and its replicas. */
export interface NodeReport {
  readonly nodeId: number;
  readonly nodeName: string;
  readonly generation: number;
  readonly uptimeMs: number;
  readonly storageState: string;
  /** True once the node has begun to transfer its leaderships in order to stop. */
  readonly isStopping: boolean;
  /** True until the node serves clients. Older versions omit this field. */
  readonly isStarting?: boolean;
  /** Version of the partition table that the node has applied; zero for none. */
  readonly tableVersion: number;
  readonly replicas: readonly ReplicaReport[];
  /** The node's wall clock when it made the report. Older versions omit this field. */
  readonly clockMs?: number;
  /** The node's current problems. Older versions omit this field. */
  readonly conditions?: readonly Condition[];
  /**
   * The node's health conditions of severity `notice`. They are not in `conditions`, because older
   * CLIs report a cluster with any entry there as degraded.
   */
  readonly notices?: readonly Condition[];
  /**
   * The newest storage format that the node supports. Older versions omit this field, and support
   * only `BASELINE_FORMAT_VERSION`.
   */
  readonly format?: number;
  /** What the node has measured about itself. Older versions omit this field. */
  readonly vitals?: Vitals;
  /** The node's configured election timeout. Older versions omit this field. */
  readonly electionMs?: number;
}

/** True if the node can take over leaderships: it is fit, is not stopping, and has disk space. */
export function nodeCanLead({ isStopping, storageState, vitals }: NodeReport): boolean {
  return !isStopping && storageState === "ready" && vitals?.unfitness === undefined;
}

/**
 * True if the node's replica of a partition can lead: it runs, it is not restoring a snapshot, and
 * its own configuration lists it as a voter.
 */
export function replicaCanLead(node: NodeReport, partitionId: number): boolean {
  const replica = node.replicas.find((each) => each.partitionId === partitionId);
  if (replica === undefined || replica.isStopped || replica.isRestoring) return false;
  return replica.voters.includes(replica.replicaId);
}

export function buildReplicaReport(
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

/** Returns each partition's leader report. If two replicas claim to lead, the higher term wins. */
export function leaderReportsByPartition(
  reports: readonly NodeReport[],
): ReadonlyMap<number, LeaderReport> {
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

/** True if a group has no leader, but a candidate or a follower of a node that has answered. */
export function isChangingLeader(reports: readonly NodeReport[]): boolean {
  const leaders = leaderReportsByPartition(reports);
  return reports
    .flatMap(({ replicas }) => replicas.filter(({ partitionId }) => !leaders.has(partitionId)))
    .some(
      ({ role, leaderNode }) =>
        role === "candidate" || reports.some(({ nodeId }) => nodeId === leaderNode),
    );
}

/** The membership of a group, from its leader's report and those of its voters. */
export function observedGroupOf(
  report: LeaderReport,
  reports: readonly NodeReport[],
): ObservedGroup {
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

/**
 * True if the metadata group may need the node's vote. Also true while the group's membership is
 * uncertain.
 */
export function holdsMetadataVote(nodeId: number, reports: readonly NodeReport[]): boolean {
  return metadataVotersOf(reports)?.includes(nodeId) ?? true;
}

/** Returns undefined while the membership of the metadata group is uncertain. */
export function metadataVotersOf(reports: readonly NodeReport[]): readonly number[] | undefined {
  const leader = leaderReportsByPartition(reports).get(METADATA_PARTITION);
  if (leader === undefined) return undefined;
  const { voters, isKnown } = observedGroupOf(leader, reports);
  return isKnown ? voters : undefined;
}

/**
 * True if a majority of the group's voters has reported, and all of those reports show the same
 * membership as the leader's.
 */
function isKnown(leader: LeaderReport, reports: readonly NodeReport[]): boolean {
  const voterReports = reports
    .flatMap(({ replicas }) => replicas)
    .filter(
      ({ partitionId, replicaId, isStopped }) =>
        partitionId === leader.partitionId && leader.voters.includes(replicaId) && !isStopped,
    );
  const membership = membershipOf(leader);
  const isAgreed = voterReports.every((replica) => membershipOf(replica) === membership);
  return isAgreed && voterReports.length > leader.voters.length / 2;
}

function membershipOf({ voters, votersOutgoing, learners }: ReplicaReport): string {
  const sets = [voters, votersOutgoing, learners];
  return JSON.stringify(sets.map((ids) => ids.toSorted((left, right) => left - right)));
}
