/**
 * The partition processor: applies committed commands, and performs the leader's duties.
 *
 * It has no HTTP code and does not contact deployments itself; it is given an invoker for that.
 */

export { type InvocationWait, type PartitionState, waitOf } from "#core/state-machine/index";
export { AdmissionControl } from "./admission.ts";
export { type AuditStore, openAuditStore } from "./audit-store.ts";
export { type WaitingCaller, waitingCallerOfSignal } from "./caller.ts";
export type { ClusterInvocationChanges } from "./changed-ids/cluster-changes.ts";
export type {
  ChangedInvocations,
  InvocationChangeReader,
  InvocationChanges,
} from "./changed-ids/invocation-notifier.ts";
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
export type { DigestReport, PartitionHostOptions } from "./host-options.ts";
export type {
  InspectedPartition,
  InspectionRequest,
  Inspector,
  InspectorClient,
} from "./inspection/inspectors.ts";
export {
  journalOutlineOf,
  readJournalOutline,
  readJournalPages,
} from "./inspection/journal-steps.ts";
export { IDLE_PAUSE_MS_MAX } from "./leadership/await-step-or-end.ts";
export { readOpenSteps } from "./leadership/open-steps.ts";
export {
  BudgetReader,
  budgetInspectors,
  previewLevelChange,
} from "./limit-usage/budget-queries.ts";
export type { GroupWaitStatus } from "./limit-usage/group-wait.ts";
export {
  holderInspectors,
  type LimitHolderRow,
  queryCallStatuses,
  queryGroupWaits,
  querySlotHolders,
} from "./limit-usage/holder-queries.ts";
export { withoutClosingCall } from "./limit-usage/level-use.ts";
export {
  type LimitWaitRow,
  limitInspectors,
  queryTicketPositions,
  scanLimitLevels,
} from "./limit-usage/limit-queries.ts";
export { LIMIT_HISTORY_STEP_MS, LimitUsageMonitor } from "./limit-usage/limit-watch.ts";
export { RuleUsageAggregator } from "./limit-usage/rule-use.ts";
export type { CallGroupCounts, Stall } from "./limit-usage/stall-search.ts";
export { describeStall, StallMonitor } from "./limit-usage/stall-watch.ts";
export type {
  PartitionView,
  ReplicaInfo,
} from "./partition-host.ts";
export { PartitionHost } from "./partition-host.ts";
export type { PartitionMetrics, PartitionRequestOutcome } from "./partition-metrics.ts";
export type {
  InvocationProgress,
  KnownProgress,
  ProgressRequest,
  ProgressState,
} from "./progress/progress.ts";
export { progressTokenOf } from "./progress/progress.ts";
export { ProgressFollower, type ProgressUpdate } from "./progress/progress-follower.ts";
export { outsideRestrictionsError, restrictClient } from "./restricted-client.ts";
export type { PartitionPeers } from "./routing/partition-router.ts";
export type { ForwardOutcome, RoutingObserver } from "./routing/routing-observer.ts";
export { createPacedScanner, createPartitionScanner, pacedSchedules } from "./scanner.ts";
export type { SqlIndexFeed } from "./sql-index-feed/sql-index-feed.ts";
