/**
 * A replicated, partitioned log that places replicas and leaders on the nodes of a cluster.
 *
 * It deals in bytes, terms, indexes and nodes; only the application interprets entries. The caller
 * implements `StateMachine`, uses only engine keys whose first byte is below `0xff`, and stops the
 * process when `onFatal` is called.
 */

export { systemScheduler } from "#async/timers";
export { ClusterError, type ClusterErrorCode } from "./base/cluster-error.ts";
export type {
  Cluster,
  ClusterLogOptions,
  ClusterOptions,
  ClusterSeedData,
  ClusterStatistics,
  ClusterTiming,
  EarlyClusterComponents,
  LogStorageState,
  NodePlatform,
  PartitionSeedData,
  RestoreDataSource,
  StartPhase,
  StoreRepairOptions,
} from "./cluster-options.ts";
export type { ClockComparer, Fitness, PeerVitals, ServerVitals } from "./fitness/fitness.ts";
export { readRestoreOrigin } from "./formation/cluster-seed.ts";
export type { LogDisk, LogFile } from "./log-store/log-disk.ts";
export { readDirectoryOwner } from "./membership/data-directory.ts";
export type { DirectoryFiles } from "./membership/directory-files.ts";
export { machineOf } from "./membership/machines.ts";
export type { Membership, NodeInfo } from "./membership/membership.ts";
export type { Metadata, MetadataDocument, MetadataWriteResult } from "./metadata/metadata.ts";
export { recoveryEpochOfTerm } from "./multiraft/histories.ts";
export type { PartitionLog, ProposeResult } from "./multiraft/partition-log.ts";
export type { RaftMetrics } from "./multiraft/raft-metrics.ts";
export type { ReplicaStatus } from "./multiraft/replica-status.ts";
export type {
  CommittedEntry,
  LeadershipChange,
  SnapshotSource,
  StateMachine,
} from "./multiraft/state-machine.ts";
export { deferToNextLoopTurn, systemClock, systemRandom } from "./node/runtime.ts";
export { startCluster } from "./node/start-cluster.ts";
export type {
  ConfigReply,
  ListedNodeReply,
  MetadataDocumentReply,
  NodeReply,
  OperatorReplies,
  PartitionReplicaReply,
  PartitionReply,
  PartitionsReply,
  ProvisionReply,
  RecoverReply,
  StatusNodeReply,
  StatusReply,
} from "./operators/replies.ts";
export { type PartitionDescriptor, PartitionTable } from "./partitioning/index.ts";
export { requestNodeReports } from "./placement/controller.ts";
export type { MissingVotes } from "./placement/missing-votes.ts";
export type {
  MemberReport,
  NodeReport,
  ReplicaReport,
} from "./placement/node-report.ts";
export type { Replication } from "./placement/replication.ts";
export type {
  ConnectionTrust,
  LinkSecurity,
  NodeCallHandler,
  NodeCallOptions,
  NodeCalls,
  NodeCallsByAddress,
  NodeTransport,
  NodeTransportOptions,
  PeerStatus,
  ReceivedPing,
  ToolCall,
  ToolCallAuditor,
  Unfitness,
  Vitals,
} from "./transport/index.ts";
