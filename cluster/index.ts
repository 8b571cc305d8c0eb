/**
 * A replicated, partitioned log with placed leaders: turns some nodes into one.
 *
 * Knows bytes, terms, indexes and nodes; what an entry means is the product's affair. The caller
 * implements `StateMachine`, keeps its keys in the engine below first byte `0xff`, and stops the
 * process when `onFatal` is called.
 */

export { systemScheduler } from "#async/timers";
export { ClusterError, type ClusterErrorCode } from "./base/cluster-error.ts";
export type {
  Cluster,
  ClusterLogOptions,
  ClusterOptions,
  ClusterSeed,
  ClusterStatistics,
  ClusterTiming,
  NodePlatform,
  PartitionSeed,
  SeedSource,
  StartedParts,
  StartPhase,
  StorageState,
} from "./cluster-options.ts";
export { seedOriginOf } from "./formation/cluster-seed.ts";
export type { LogDisk, LogFile } from "./log-store/log-disk.ts";
export { readDirectoryOwner } from "./membership/data-directory.ts";
export type { DirectoryFiles } from "./membership/directory-files.ts";
export type { Membership, NodeInfo } from "./membership/membership.ts";
export type { Metadata, MetadataDocument, MetadataWriteResult } from "./metadata/metadata.ts";
export { historyOf } from "./multiraft/histories.ts";
export type { PartitionLog, ProposeResult } from "./multiraft/partition-log.ts";
export type { RaftMetrics } from "./multiraft/raft-metrics.ts";
export type { ReplicaStatus } from "./multiraft/replica-status.ts";
export type {
  CommittedEntry,
  LeadershipChange,
  SnapshotSource,
  StateMachine,
} from "./multiraft/state-machine.ts";
export { deferTurn, systemClock, systemRandom } from "./node/runtime.ts";
export { startCluster } from "./node/start-cluster.ts";
export type {
  ConfigReply,
  DocumentReply,
  ListedNodeReply,
  MemberReply,
  NodeReply,
  OperatorReplies,
  PartitionReply,
  PartitionsReply,
  ProvisionReply,
  RecoverReply,
  StatusNodeReply,
  StatusReply,
} from "./operators/replies.ts";
export { type PartitionDescriptor, PartitionTable } from "./partitioning/index.ts";
export type {
  MemberReport,
  NodeReport,
  ReplicaReport,
} from "./placement/node-report.ts";
export type { Replication } from "./placement/replication.ts";
export type {
  AddressCalls,
  LinkSecurity,
  NodeCallHandler,
  NodeCallOptions,
  NodeCalls,
  NodeTransport,
  NodeTransportOptions,
  PeerStatus,
  ToolCall,
  ToolWitness,
  Trust,
} from "./transport/index.ts";
