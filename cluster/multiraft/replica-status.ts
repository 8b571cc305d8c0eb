import type { ConfState, ProgressStatus, RaftRole, RawNode } from "#raft";
import type { GroupLog } from "../log-store/group-log.ts";

/**
 * The Raft status of a replica, for operators and for the code that changes the group's members.
 */
export interface ReplicaStatus {
  readonly group: number;
  readonly replicaId: number;
  readonly role: RaftRole;
  readonly term: number;
  /** The leader's replica id, or 0 if no leader is known. */
  readonly leaderId: number;
  readonly leaderNode: number | undefined;
  readonly commit: number;
  readonly applied: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** Term of the last entry; 0 in an empty log. */
  readonly lastTerm: number;
  /** The membership at the applied index. It is durable on this node. */
  readonly confState: ConfState;
  /** The leader's progress record of every member; empty on other replicas. */
  readonly progress: readonly ProgressStatus[];
  /** Target of a leadership transfer in progress; 0 for none. */
  readonly transferTarget: number;
  /** True while the group is idle and exchanges no messages, not even heartbeats. */
  readonly isQuiescent: boolean;
  /** True while the state machine restores a snapshot. */
  readonly isRestoring: boolean;
  /** True after a failure, until the process restarts, and after the replica was destroyed. */
  readonly isStopped: boolean;
  /** The error that stopped the replica, if a bug did. */
  readonly failure: Error | undefined;
}

type CoreStatus = Pick<
  ReplicaStatus,
  | "role"
  | "term"
  | "leaderId"
  | "commit"
  | "firstIndex"
  | "lastIndex"
  | "lastTerm"
  | "progress"
  | "transferTarget"
>;

/**
 * Returns the Raft core's status or, if the core has not started, the values that its log holds.
 */
export function coreStatusOf(log: GroupLog, node: RawNode | undefined): CoreStatus {
  const status = node?.status();
  const lastTerm = log.term(log.lastIndex());
  return {
    role: status?.role ?? "follower",
    term: status?.term ?? log.hardState.term,
    leaderId: status?.leaderId ?? 0,
    commit: status?.commit ?? log.hardState.commit,
    firstIndex: log.firstIndex(),
    lastIndex: status?.lastIndex ?? log.lastIndex(),
    lastTerm: typeof lastTerm === "number" ? lastTerm : 0,
    progress: status?.progress ?? [],
    transferTarget: status?.transferTarget ?? 0,
  };
}
