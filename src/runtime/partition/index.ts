/**
 * The partition processor: applies committed commands, and performs the leader's duties.
 *
 * It has no HTTP code and does not contact deployments itself; it is given an invoker for that.
 */

export { type InvocationWait, type PartitionState, waitOf } from "#core/state-machine/index";
export { Admission } from "./admission.ts";
export { type AuditStore, openAuditStore } from "./audit-store.ts";
export { type Caller, callerOf } from "./caller.ts";
export type { ClusterChanges } from "./changes/cluster-changes.ts";
export type { ChangeReader, Changes, InvocationChanges } from "./changes/invocation-notifier.ts";
export type {
  DeploymentChoice,
  InboxRow,
  InvocationRow,
  JournalEventRow,
  LockRow,
  OperationRefusal,
  PartitionClient,
  PartitionReply,
  PartitionRequest,
  PartitionScanner,
  PromiseRequest,
  PromiseRow,
  ScanFilter,
  ScheduleFilter,
  ScheduleRefusal,
  ScheduleRequest,
  StateRow,
  StreamMessageRow,
  StreamRow,
} from "./client.ts";
export type { DigestVerdict } from "./digest/compare-digests.ts";
export type { InvocationFeed } from "./feed/invocation-feed.ts";
export { type FollowedNews, InvocationFollower } from "./following/invocation-follower.ts";
export type {
  InvocationProgress,
  KnownProgress,
  ProgressRequest,
  ProgressState,
} from "./following/progress.ts";
export { markOf } from "./following/progress.ts";
export type { DigestReport, PartitionHostOptions } from "./host-options.ts";
export type {
  InspectedPartition,
  InspectionRequest,
  Inspector,
  PartitionInspection,
} from "./inspection/inspectors.ts";
export type { GroupPlace } from "./limit-usage/group-place.ts";
export {
  askCalls,
  askGroupPlaces,
  askHolders,
  holderInspectors,
  type LimitHolderRow,
} from "./limit-usage/holder-questions.ts";
export {
  askPlaces,
  type LimitWaitRow,
  limitInspectors,
  scanLevels,
} from "./limit-usage/limit-questions.ts";
export { HISTORY_STEP_MS, LimitWatch } from "./limit-usage/limit-watch.ts";
export { RuleUses } from "./limit-usage/rule-use.ts";
export type { GroupUse, Stall } from "./limit-usage/stall-search.ts";
export { describeStall, StallWatch } from "./limit-usage/stall-watch.ts";
export { limitClient, outsideLimits } from "./limited-client.ts";
export type {
  PartitionView,
  ReplicaFacts,
} from "./partition-host.ts";
export { PartitionHost } from "./partition-host.ts";
export type { PartitionMetrics, RequestStatus } from "./partition-metrics.ts";
export type { PartitionPeers } from "./routing/partition-router.ts";
export type { ForwardOutcome, RoutingObserver } from "./routing/routing-observer.ts";
export { createScanner } from "./scanner.ts";
