/**
 * Domain values shared by three or more folders: ids, targets, results, journal entries, futures.
 *
 * The code is pure: no I/O, no clock, no randomness. It is independent of storage and transport.
 */

export { ABOUT_METADATA, type AboutPath, parseAboutFields } from "./about-fields.ts";
export type { AttemptEvent, AttemptFailure, EndOptions } from "./attempt-event.ts";
export { errorFingerprint } from "./attempt-event.ts";
export type { AwakeableId } from "./awakeable-id.ts";
export { formatAwakeableId, parseAwakeableId } from "./awakeable-id.ts";
export { encodeBase62 } from "./base62.ts";
export type {
  InvocationRequest,
  InvokedBy,
  JournalCommand,
  NotificationResult,
  PermitRequest,
  ReleaseBlocker,
  ReleaseDraw,
  ReleaseSide,
  ResolvedCall,
  Retention,
  SignalId,
} from "./command.ts";
export { canWriteState, isSourceRecord } from "./command.ts";
export { ContentCaches, type IsScopeKeyDestroyed } from "./content-caches.ts";
export { DIAL_IN_NAME_RULE, isDialInName } from "./dial-in-name.ts";
export type { ContentOwner } from "./encrypted-form.ts";
export {
  ENCRYPTED_BYTES_MIN,
  ENCRYPTED_KINDS,
  ENCRYPTED_MARK_BYTES,
  ENCRYPTED_TEXT,
  encryptedKindOf,
  isEncryptedText,
  markEncrypted,
  packParts,
  splitDueTime,
  unpackParts,
} from "./encrypted-form.ts";
export type { Failure, InvocationResult } from "./failure.ts";
export {
  CANCELED,
  failureOf,
  KILLED,
  NOT_FOUND,
  PROMISE_ALREADY_COMPLETED,
  RESULT_LOST,
  WORKFLOW_ALREADY_INVOKED,
} from "./failure.ts";
export { formatFailureCode } from "./failure-code.ts";
export {
  clampFailureCode,
  failureSize,
  readFailure,
  readStringPair,
  readValue,
  valueSize,
  writeFailure,
  writeStringPair,
  writeValue,
} from "./failure-codec.ts";
export {
  ANY_CONCURRENCY,
  type AttemptFailureReport,
  type BackOffError,
  type Budget,
  CALLS_UNIT,
  type CallFlow,
  type FlowLimits,
  LIMITS_SERVICE,
  type LimitGrant,
  PRIORITIES,
  PRIORITY_HEADER,
  type Rate,
  RETRY_AFTER,
  UNREADABLE_COST,
  type Units,
  type ZoneOffset,
} from "./flow.ts";
export type { FlowChanges, FlowField, FlowSettings } from "./flow-settings.ts";
export {
  changeFlowSettings,
  checkFlowSettings,
  FLOW_FIELDS,
  FlowSettingError,
  readFlowSettings,
} from "./flow-settings.ts";
export { formatTime } from "./format-time.ts";
export { type Combinator, type Future, flattenFuture } from "./future.ts";
export { futureJson } from "./future-json.ts";
export {
  BATCH_BYTES_MAX,
  bucketOfGroup,
  type CallGroup,
  GROUP_CALLS_MAX,
  type GroupMembership,
  type GroupPolicy,
  groupIdOf,
  NO_GROUP_OPTIONS,
  NO_LIST_PROBLEM,
  RECORD_ORDER,
  SINGLETON_MODES,
  type SourceRecordPosition,
} from "./group.ts";
export type { IfContents } from "./has-contents.ts";
export type { DeploymentId, InvocationId } from "./ids.ts";
export {
  INVOCATION_ID_BYTES,
  invocationIdFromBytes,
  invocationIdFromParts,
  invocationIdToBytes,
  parseInvocationId,
  partitionKeyHigh32,
  partitionKeyLow32,
  partitionKeyOf,
  withUuid,
  writeInvocationId,
} from "./invocation-id.ts";
export { deriveInvocationId, mintInvocationId } from "./invocation-id-derivation.ts";
export type {
  CompletedStatus,
  DeploymentPin,
  InboxedPosition,
  InboxedStatus,
  InvocationMetadata,
  InvocationStatus,
  InvokedStatus,
  JournalPosition,
  PausedStatus,
  ResponseSink,
  ScheduledStatus,
  StartedFields,
  SuspendedStatus,
} from "./invocation-status.ts";
export { resultExpiresAtMs, TIME_MS_MAX } from "./invocation-status.ts";
export type { HandlerType, InvocationTarget, ServiceType } from "./invocation-target.ts";
export {
  formatTarget,
  instanceOf,
  isExclusive,
  isWorkflowRun,
  splitInstance,
} from "./invocation-target.ts";
export {
  completionIdsOfCommand,
  decodeEagerState,
  decodeEagerStateKeys,
  decodeInput,
  decodeInputPayload,
  decodeOutput,
  encodeInput,
  nameOfCommand,
  resultCompletionOf,
} from "./journal-codec.ts";
export type { Header, JournalEntry } from "./journal-entry.ts";
export { isNotificationType } from "./journal-entry.ts";
export { isDeeperThan } from "./json-depth.ts";
export { divideList, joinLists } from "./json-lists.ts";
export type {
  Manifest,
  ManifestHandler,
  ManifestInput,
  ManifestOptions,
  ManifestOutput,
  ManifestRetryPolicy,
  ManifestService,
} from "./manifest.ts";
export {
  CANCEL_SIGNAL,
  COMMAND_TYPES,
  commandTypeName,
  contentTagsOf,
  entryTypeName,
  GROUP_RESULT,
  NOTIFICATION_TYPES,
  SCHEDULE_RESULT,
} from "./message-type.ts";
export {
  decodeNotification,
  encodeCompletion,
  encodeSignal,
  peekNotification,
} from "./notification-codec.ts";
export type { EndNotice } from "./outgoing-event.ts";
export {
  contentScopeOf,
  END_ERROR_HEADER,
  END_NOTICE_HEADER,
  EVENT_HANDLER,
  eventServiceOf,
  eventTargetOf,
  isEventService,
  RESPONSE_METADATA,
} from "./outgoing-event.ts";
export {
  keyedPartitionKey,
  keyInBucket,
  SERVICE_BUCKET_COUNT,
  scopePartitionKey,
  serviceBucketOf,
  servicePartitionKey,
  writeKeyPartition,
} from "./partition-key.ts";
export { searchedText } from "./payload-text.ts";
export type { QueuedInvocation } from "./queue-id.ts";
export {
  lockNameOf,
  QUEUE_ID_PARTS,
  queueIdOf,
  queueNumberIn,
  queueNumberOf,
} from "./queue-id.ts";
export type { Uint64Halves } from "./random-seed.ts";
export { randomSeedOf } from "./random-seed.ts";
export { parseRate, printRate } from "./rate-text.ts";
export {
  deploymentIdFromUlid,
  formatResourceId,
  parseDeploymentId,
  parseResourceId,
} from "./resource-id.ts";
export type { PartialRuleLimits, RuleLimits } from "./rule-limits.ts";
export type {
  FiringCause,
  MissedTimes,
  NextDue,
  ResolvedCallee,
  ScheduleBackfill,
  ScheduleCatchUp,
  ScheduleDefinition,
  ScheduledCallee,
  ScheduleFiring,
  ScheduleOverlap,
  SchedulePause,
  ScheduleProblem,
  ScheduleResult,
  ScheduleRun,
  ScheduleStatus,
  ScheduleTiming,
} from "./schedule.ts";
export {
  DUE_HEADER,
  DUE_PLACEHOLDER,
  isFirstCall,
  isSameTiming,
  LATE_MS_MAX,
  mayStartWaiting,
  SCHEDULE_HEADER,
  SCHEDULE_RUNS_MAX,
  scheduledCallOf,
  scheduleIdOf,
  scheduleProblemOf,
  unusedTriggerTime,
  wakeTimeOf,
  withDueMember,
} from "./schedule.ts";
export { findScopeNameProblem } from "./scope-name.ts";
export type {
  ConfiguredOptions,
  OptionMaxima,
  PartialServiceOptions,
  ServiceOptions,
  SettingValue,
} from "./service-settings.ts";
export { mapSettings, SERVICE_SETTINGS } from "./service-settings.ts";
export { sha256 } from "./sha256.ts";
export { shortenText } from "./shorten-text.ts";
export { hideSignedTokens, SIGNED_TOKEN_PREFIX } from "./signed-token.ts";
export { compareBytes, stateVersion } from "./state-version.ts";
export {
  FIRST_OFFSET,
  findAddressProblem,
  formatOffset,
  formatStreamAddress,
  isInvocationless,
  LINKS_SERVICE,
  OBJECTS_SERVICE,
  parseOffset,
  parseStreamAddress,
  STREAMS_SERVICE,
  type StreamAddress,
  type StreamOffset,
  streamIdOf,
  streamPathOf,
} from "./stream.ts";
export {
  type AddressedWrite,
  type AttachedStream,
  type BuiltInRequest,
  type StreamBatch,
  type StreamBounds,
  type StreamCall,
  type StreamExpiry,
  type StreamOutcome,
  type StreamProducer,
  type StreamRefusal,
  type StreamRequest,
  type StreamSuccess,
  type StreamWrite,
  streamBytesOf,
} from "./stream-action.ts";
export {
  concatBytes,
  isJsonStream,
  isTextStream,
  JSON_STREAM_TYPE,
  mediaTypeOf,
  readJsonMessages,
  resetMessage,
  type StreamMessages,
} from "./stream-messages.ts";
export type { SpanReference } from "./trace-context.ts";
export {
  formatTraceContext,
  isSampledIn,
  parseTraceContext,
  traceContextOf,
  traceHeadersOf,
  traceIdIn,
  traceParentIn,
} from "./trace-context.ts";
export { formatUlid, ULID_RANDOM_BYTES, ulidFromParts } from "./ulid.ts";
export { xxh3 } from "./xxh3.ts";
