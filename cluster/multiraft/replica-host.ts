import type { ScheduledCall } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { Message } from "#raft";
import type { LogStore } from "../log-store/log-store.ts";
import type { RaftMetrics } from "./raft-metrics.ts";
import type { Replica } from "./replica.ts";
import type { RoomWaiters } from "./room-waiters.ts";
import type { SnapshotStaging } from "./snapshot-staging.ts";

/** What a replica asks of the node it runs on. */
export interface ReplicaHost {
  readonly store: LogStore;
  /** Images received and not yet taken over. */
  readonly staging: SnapshotStaging;
  readonly random: Random;
  readonly logger: Logger;
  /** True while proposals may be taken: the disk has space and the node is not stopping. */
  readonly isAccepting: boolean;
  /** Bytes of accepted proposals, over all groups, that are not applied yet. */
  pendingBytes: number;
  /** Those of them that belong to large proposals. */
  pendingLargeBytes: number;
  /** Totals since the process started, over all groups. */
  proposedRecords: number;
  proposedBytes: number;
  appliedRecords: number;
  appliedBytes: number;
  readonly limits: ReplicaLimits;
  readonly metrics: RaftMetrics;
  /** True while the log waits for space. */
  readonly isDiskFull: boolean;
  /** A clock that never goes backwards. */
  nowMs(): number;
  /** Sees to it that `collect` is called in this turn of the event loop or the next. */
  schedule(replica: Replica): void;
  /** As `schedule`, but what arrives while the log writes waits for that write and is batched. */
  scheduleBatched(replica: Replica): void;
  /** Groups that wait until there is room for their proposals. */
  readonly roomWaiters: RoomWaiters;
  /** Sees to it that `finishAppends` is called when batch `sequence` is durable. */
  awaitDurable(replica: Replica, sequence: number): void;
  send(nodeId: number, group: number, message: Message): void;
  /** Sends an image of the replica's state, which the core has asked for by this message. */
  sendSnapshot(replica: Replica, message: Message): void;
  /** Runs a function once after some milliseconds. */
  after(delayMs: number, run: () => void): ScheduledCall;
  /** Runs a function after the input and output that are waiting. */
  defer(run: () => void): void;
  nodeOf(group: number, replicaId: number): number | undefined;
  replicaOn(group: number, nodeId: number): number | undefined;
  /** True if a node answers; always false where nodes are not watched. */
  isAlive(nodeId: number): boolean;
  /** True if all nodes read proposals that stand in the log as several entries. */
  writesParts(): boolean;
  /** Forgets a replica that has been destroyed. */
  removeReplica(replica: Replica): void;
}

/** Bounds of the work that waits. */
export interface ReplicaLimits {
  /** Payload bytes of one group's small proposals that wait for disk or state machine. */
  readonly pendingBytesMax: number;
  /** As above, over all groups of the node. */
  readonly nodePendingBytesMax: number;
  /** Bytes of one group's large proposals from which another one waits. */
  readonly pendingLargeBytesMax: number;
  /** As above, over all groups of the node. */
  readonly nodePendingLargeBytesMax: number;
  /** Entry bytes handed to a state machine at once. */
  readonly applyingBytesMax: number;
  /** Entry bytes of one message to a follower. */
  readonly messageBytesMax: number;
  /** Entry bytes on their way to a follower from which more wait until it has some. */
  readonly inflightBytesMax: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Ticks without work after which a group stops ticking; 0 for never. */
  readonly quietTicks: number;
  /** Proposals in one tick from which the commit index leaves with further entries. */
  readonly busyProposals: number;
  /** Log bytes that any replica of several keeps for members that are a little behind. */
  readonly keptTailBytes: number;
  /** Log bytes that a leader keeps for a member that lags; beyond that, it sends a snapshot. */
  readonly keptForFollowersBytesMax: number;
  /** How long it keeps them after the node of that member has gone down. */
  readonly keptForDownNodesMs: number;
  /** It stops sooner if they pin this many bytes of segments, which all groups share. */
  readonly pinnedForDownNodesBytesMax: number;
}
