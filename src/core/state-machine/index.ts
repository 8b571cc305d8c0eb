/**
 * The partition state machine: `apply(state, record) -> effects`, pure and synchronous.
 *
 * It declares the tables that it needs (`PartitionState`); `src/runtime/partition-store` keeps
 * them.
 */

export { storedResultReply } from "./accept-request.ts";
export type { LogRecordPosition } from "./apply.ts";
export { apply } from "./apply.ts";
export type {
  AuditBatch,
  AuditBatchId,
  AuditEntry,
  AuditSegment,
  AuditSenderState,
  AuditTable,
  BegunAuditedChange,
  UnfinishedAuditedChange,
} from "./audit.ts";
export {
  type AwakeableOrPromise,
  type AwakeableOrPromiseState,
  cancellationTimeOf,
  resultOfAwakeableOrPromise,
  stateOfAwakeableOrPromise,
} from "./awaited.ts";
export {
  type ChangeLogHead,
  type ChangeLogRequest,
  type ChangeLogSettings,
  type ChangePosition,
  type ChangePositionBeforeRestore,
  type ChangeRow,
  type ChangeSegment,
  type ChangeSink,
  type ChangeTable,
  changeLogEndPosition,
  type FeedChange,
} from "./change-log.ts";
export type {
  AnyTimer,
  Command,
  CommandOf,
  DeliveredMessage,
  DigestSlice,
  LimitRule,
  LogRecord,
  OperatorStepResult,
  PartitionRule,
  PinChange,
  RequestId,
  RetentionExpiry,
  ScheduleChange,
  StateMutation,
  Timer,
  WorkflowInstance,
} from "./command.ts";
export { leavesKeyFree } from "./completion.ts";
export type { Effect, JournalEvent } from "./effect.ts";
export { compareCodePoints } from "./entries/state.ts";
export type { EventRule } from "./event-rules.ts";
export { eventRulesOf, eventsIncludeResultOf } from "./event-rules.ts";
export { findExcessiveCost } from "./flow-control/coordinator/refusals.ts";
export { LimitQueue } from "./flow-control/limit-queue.ts";
export { PAUSED_QUEUE_PREFIX, pauseRuleOfQueue } from "./flow-control/paused-queues.ts";
export { isTargetLimited, limitPaths, matchingRule } from "./flow-control/slots-and-rules.ts";
export {
  type HeldSlots,
  type InvocationWait,
  queueKindOf,
  waitOf,
} from "./flow-control/wait-reason.ts";
export { headersForNewInput } from "./given-results.ts";
export type { Group, GroupMember, GroupTable, GroupWindow } from "./groups/group-row.ts";
export { withGroupFields } from "./groups/member.ts";
export { describeBusySingleton } from "./groups/singleton.ts";
export { entriesOfTypes, type JournalQuery, JournalSelection } from "./journal-selection.ts";
export { ENABLE_LINEAGES_RULE, keepsLineages, lineageOf } from "./lineage.ts";
export { linkCallsOf } from "./linked.ts";
export { countChangeInSegments, nextChangeRow } from "./note-change.ts";
export { readNotificationHead, signalKey } from "./notification-head.ts";
export type { InvocationSink, OutboxMessage } from "./outbox-message.ts";
export { receiverIdOf } from "./outbox-message.ts";
export type { OperationRefusal, PartitionReply, ScheduleRefusal } from "./partition-reply.ts";
export type {
  DeliveredSequenceTable,
  EndedRequest,
  EndedRequestTable,
  FlowTables,
  InboxItem,
  InvocationTable,
  JournalIndex,
  JournalTables,
  LimitWaiter,
  LoadedJournal,
  NotificationKey,
  NotificationOutcome,
  ObjectTables,
  OutboxTable,
  PartitionState,
  PromiseListener,
  PromiseStatus,
  QueuedInboxItem,
  RememberedReply,
  ReplyTable,
  ScheduleTable,
  SinkPageTable,
  StoredEvent,
  TimerTable,
} from "./partition-state.ts";
export {
  type CallWithOffset,
  type HighWatermark,
  type IngestBatch,
  type LaggingKeyRange,
  LIST_SOURCE_STREAMS,
  type LowWatermark,
  PRODUCER_LIST_ROW,
  type Producer,
  type ProducerList,
  type ProducerRow,
  type ProducerTable,
  resumeOffsetOf,
  type SourceStreamOffset,
  sourceStreamProgressOf,
} from "./producers.ts";
export { REPLY_RETENTION_MS } from "./repeated-request.ts";
export { isFutureResolved } from "./resolve-future.ts";
export type { ScheduleWakeUp } from "./schedules.ts";
export type { CountedEnd } from "./turn.ts";
