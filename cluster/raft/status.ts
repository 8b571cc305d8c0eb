import type { Configuration } from "./configuration.ts";
import type { ProgressStatus } from "./progress.ts";
import type { Raft, RaftRole } from "./raft.ts";

/** The status of one replica. It is cheap to compute. */
export interface BasicRaftStatus {
  readonly id: number;
  readonly term: number;
  readonly vote: number;
  readonly commit: number;
  readonly applied: number;
  readonly lastIndex: number;
  readonly role: RaftRole;
  /** The current leader's id, or 0 if no leader is known. */
  readonly leaderId: number;
  /** Target of a leadership transfer in progress; 0 for none. */
  readonly transferTarget: number;
}

/** The status of one replica, with its group's configuration and replication progress. */
export interface RaftStatus extends BasicRaftStatus {
  readonly configuration: Configuration;
  /** The progress of every member, in ascending order of id. Empty unless this replica leads. */
  readonly progress: readonly ProgressStatus[];
}

/** Returns a copy of the replica's current status. */
export function basicStatusOf(raft: Raft): BasicRaftStatus {
  return {
    id: raft.id,
    term: raft.term,
    vote: raft.vote,
    commit: raft.log.committed,
    applied: raft.log.applied,
    lastIndex: raft.log.lastIndex(),
    role: raft.role,
    leaderId: raft.leaderId,
    transferTarget: raft.transferTarget,
  };
}

/** Returns a copy of the replica's current status, including configuration and progress. */
export function statusOf(raft: Raft): RaftStatus {
  const isLeader = raft.role === "leader";
  return {
    ...basicStatusOf(raft),
    configuration: raft.tracker.configuration,
    progress: isLeader ? raft.tracker.peers.map((peer) => peer.status()) : [],
  };
}
