/**
 * The partition state machine: `apply(state, record) -> effects`, pure and synchronous.
 *
 * It declares the tables that it needs (`PartitionState`); `src/runtime/partition-store` keeps
 * them.
 */
export type { RecordPosition } from "./apply.ts";
export { apply } from "./apply.ts";
export type {
  AuditBatch,
  AuditEntry,
  AuditPosition,
  AuditSegment,
  AuditSource,
  AuditTable,
  BegunChange,
  OpenChange,
} from "./audit.ts";
export {
  type Awaited,
  type AwaitedState,
  findSignalEntry,
  resultOfAwaited,
  stateOfAwaited,
} from "./awaited.ts";
export {
  type Change,
  type ChangeLogHead,
  type ChangeLogRequest,
  type ChangeLogSettings,
  type ChangeOrigin,
  type ChangePosition,
  type ChangeRow,
  type ChangeSegment,
  type ChangeSink,
  type ChangeTable,
  endOfChanges,
} from "./change-log.ts";
export type {
  AnyTimer,
  Command,
  CommandOf,
  DeliveredMessage,
  Expiry,
  GivenResult,
  LimitRule,
  LogRecord,
  PartitionRule,
  PinChange,
  RequestId,
  ScheduleChange,
  StateMutation,
  Timer,
  WorkflowInstance,
} from "./command.ts";
export type { Effect, JournalEvent } from "./effect.ts";
export { compareCodePoints } from "./entries/state.ts";
export type { EventRule } from "./event-rules.ts";
export { eventRulesOf, sendsResultOf } from "./event-rules.ts";
export { LimitQueue } from "./flow-control/limit-queue.ts";
export { isTargetLimited, limitPaths, matchingRule } from "./flow-control/limits.ts";
export { pauseOf, QUEUE_MARK } from "./flow-control/paused-queues.ts";
export { type Holding, queueOf, type Wait, waitOf } from "./flow-control/wait-reason.ts";
export { headersForNewInput } from "./given-results.ts";
export { wasRefused } from "./completion.ts";
export { findExcessiveCost } from "./flow-control/home/refusals.ts";
export { changeGroup } from "./groups/member.ts";
export { describeBusySingleton } from "./groups/singleton.ts";
export type { Group, GroupTable, Member, Window } from "./groups/group-row.ts";
export { keepsLineages, LINEAGE_RULE, lineageOf } from "./lineage.ts";
export { nextRow, segmentsWith } from "./note-change.ts";
export { readNotificationHead, signalKey } from "./notification-head.ts";
export type { InvocationSink, OutboxMessage } from "./outbox-message.ts";
export { receiverOf } from "./outbox-message.ts";
export type { OperationRefusal, PartitionReply, ScheduleRefusal } from "./partition-reply.ts";
export type {
  DeliveryTable,
  EndedRequest,
  EndedRequestTable,
  FlowTables,
  InboxItem,
  InvocationTable,
  JournalIndex,
  JournalTables,
  JournalView,
  LimitWaiter,
  NotificationKey,
  NotificationOutcome,
  ObjectTables,
  OutboxTable,
  PartitionState,
  PromiseListener,
  PromiseStatus,
  QueuedItem,
  RememberedReply,
  ReplyTable,
  ScheduleTable,
  SinkPageTable,
  StoredEvent,
  TimerTable,
} from "./partition-state.ts";
export {
  ALL_STREAMS,
  type Floor,
  type IngestBatch,
  LISTED,
  type NumberedCall,
  type Producer,
  type ProducerList,
  type ProducerRow,
  type ProducerTable,
  type RangeBehind,
  resumeOffsetOf,
  type StreamMark,
  standingOf,
  type TakenMark,
} from "./producers.ts";
export { REPEATED_WITHIN_MS } from "./repeated-request.ts";
export { isResolved } from "./resolve-future.ts";
export type { ScheduleTurn } from "./schedules.ts";
