/**
 * Domain values shared by three or more folders: ids, targets, results, journal entries, futures.
 *
 * The code is pure: no I/O, no clock, no randomness. It is independent of storage and transport.
 */

export type {
  BlockingCaller,
  InvocationRequest,
  InvokedBy,
  JournalCommand,
  NotificationResult,
  PermitRequest,
  ReleaseSample,
  ReleaseSide,
  ResolvedCall,
  Retention,
  SignalId,
} from "./command.ts";
export { canWriteState, isSourceRecord } from "./command.ts";
export { encodeBase62 } from "./encoding/base62.ts";
export { formatRfc3339 } from "./encoding/format-time.ts";
export { toSearchableText } from "./encoding/payload-text.ts";
export { sha256 } from "./encoding/sha256.ts";
export { shortenText } from "./encoding/shorten-text.ts";
export { compareBytes, stateVersion } from "./encoding/state-version.ts";
export { xxh3 } from "./encoding/xxh3.ts";
export type { Failure, InvocationResult } from "./failure.ts";
export {
  CANCELED,
  failureOf,
  formatFailure,
  KILLED,
  NOT_FOUND,
  PROMISE_ALREADY_COMPLETED,
  RESULT_LOST,
  WORKFLOW_ALREADY_INVOKED,
} from "./failure.ts";
export { formatFailureCode } from "./failure-code.ts";
export {
  type AttemptFailureReport,
  type BackOffError,
  type Budget,
  CALLS_UNIT,
  type CallFlow,
  CONCERNS,
  type CostAmounts,
  type FlowLimits,
  LIMITS_SERVICE,
  type LimitGrant,
  PRIORITIES,
  PRIORITY_HEADER,
  type Rate,
  RETRY_AFTER_METADATA_KEY,
  type RefusedPermits,
  UNLIMITED_CONCURRENCY,
  UNREADABLE_COST,
  type ZoneOffset,
} from "./flow/flow.ts";
export type { FlowChanges, FlowField, FlowSettings } from "./flow/flow-settings.ts";
export {
  changeFlowSettings,
  checkFlowSettings,
  FLOW_FIELDS,
  FlowSettingError,
  readFlowSettings,
} from "./flow/flow-settings.ts";
export {
  BATCH_BYTES_MAX,
  BATCH_NEEDS_LIST_MESSAGE,
  bucketOfGroup,
  type CallGroup,
  GROUP_CALLS_MAX,
  type GroupMembership,
  type GroupPolicy,
  groupIdOf,
  NO_GROUP_OPTIONS,
  SINGLETON_MODES,
  SOURCE_ORDER_LIMITS,
  type SourceRecordPosition,
} from "./flow/group.ts";
export { parseRate, printRate } from "./flow/rate-text.ts";
export type { PartialRuleLimits, RuleLimits } from "./flow/rule-limits.ts";
export type { AwakeableId } from "./ids/awakeable-id.ts";
export {
  awakeableIdPrefixOf,
  formatAwakeableId,
  parseAwakeableId,
  rerunTagOf,
  startIdOf,
} from "./ids/awakeable-id.ts";
export type { DeploymentId, InvocationId } from "./ids/id-types.ts";
export {
  INVOCATION_ID_BYTES,
  invocationIdFromBytes,
  invocationIdFromParts,
  invocationIdToBytes,
  invocationIdWithUuid,
  parseInvocationId,
  partitionKeyHigh32,
  partitionKeyLow32,
  partitionKeyOf,
  writeInvocationId,
} from "./ids/invocation-id.ts";
export { deriveInvocationId, mintInvocationId } from "./ids/invocation-id-derivation.ts";
export {
  idempotencyKeyForBucket,
  keyedPartitionKey,
  SERVICE_BUCKET_COUNT,
  scopePartitionKey,
  serviceBucketOf,
  servicePartitionKey,
  writeKeyedPartitionKey,
} from "./ids/partition-key.ts";
export type { QueueIdInputs } from "./ids/queue-id.ts";
export {
  lockNameOf,
  parseQueueNumber,
  QUEUE_ID_PARTS,
  queueIdOf,
  queueNumberOf,
} from "./ids/queue-id.ts";
export type { Uint64Halves } from "./ids/random-seed.ts";
export { formatSeed, parseSeed, randomSeedOf } from "./ids/random-seed.ts";
export {
  deploymentIdFromUlid,
  formatResourceId,
  parseDeploymentId,
  parseResourceId,
} from "./ids/resource-id.ts";
export { findScopeNameProblem } from "./ids/scope-name.ts";
export { formatUlid, ULID_RANDOM_BYTES, ulidFromParts } from "./ids/ulid.ts";
export type {
  CompletedStatus,
  DeploymentPin,
  InboxedPosition,
  InboxedStatus,
  InvocationMetadata,
  InvocationStatus,
  InvokedStatus,
  JournalPosition,
  JournalSize,
  OpenSleep,
  PausedStatus,
  ResponseSink,
  ScheduledStatus,
  StartedInvocationFields,
  SuspendedStatus,
} from "./invocation-status.ts";
export { isStarted, journalSizeOf, resultExpiresAtMs, TIME_MS_MAX } from "./invocation-status.ts";
export type { HandlerType, InvocationTarget, ServiceType } from "./invocation-target.ts";
export {
  formatTarget,
  isExclusive,
  isWorkflowRun,
  serviceInstanceKeyOf,
  splitServiceInstanceKey,
} from "./invocation-target.ts";
export type {
  AttemptEvent,
  AttemptFailure,
  InvocationEndOptions,
} from "./journal/attempt-event.ts";
export { errorFingerprint } from "./journal/attempt-event.ts";
export {
  clampFailureCode,
  failureSize,
  readFailure,
  readStringPair,
  readValueMessage,
  valueMessageSize,
  writeFailure,
  writeStringPair,
  writeValueMessage,
} from "./journal/failure-codec.ts";
export type { Combinator, Future } from "./journal/future.ts";
export { futureToJson } from "./journal/future-json.ts";
export {
  completionIdsOfCommand,
  decodeEagerState,
  decodeEagerStateKeys,
  decodeInput,
  decodeInputPayload,
  decodeOutput,
  encodeHeaders,
  encodeInput,
  nameOfCommand,
  resultCompletionIdOf,
} from "./journal/journal-codec.ts";
export type { Header, JournalEntry } from "./journal/journal-entry.ts";
export { isNotificationType } from "./journal/journal-entry.ts";
export {
  CANCEL_SIGNAL,
  COMMAND_TYPES,
  commandTypeName,
  contentTagsOf,
  entryTypeName,
  GROUP_RESULT_TYPE,
  NOTIFICATION_TYPES,
  SCHEDULE_RESULT_TYPE,
} from "./journal/message-type.ts";
export {
  decodeNotification,
  encodeCompletion,
  encodeSignal,
  peekNotification,
} from "./journal/notification-codec.ts";
export { ABOUT_METADATA, type LabelledInputPath, parseAboutFields } from "./json/about-fields.ts";
export { isDeeperThan } from "./json/json-depth.ts";
export { concatJsonLists, splitJsonList } from "./json/json-lists.ts";
export type { InvocationEndNotice } from "./outgoing-event.ts";
export {
  DEAD_LETTER_RESPONSE_KEY,
  END_ERROR_HEADER,
  END_NOTICE_HEADER,
  EVENT_HANDLER,
  encryptionScopeOf,
  eventServiceOf,
  eventTargetOf,
  isEventService,
} from "./outgoing-event.ts";
export type {
  FiringCause,
  MissedDueTimeRange,
  NextDue,
  ResolvedScheduleCallee,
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
  addDueTimeToJson,
  DUE_PLACEHOLDER,
  DUE_TIME_HEADER,
  isFirstCallForDueTime,
  isSameTiming,
  mayStartQueuedFiring,
  SCHEDULE_HEADER,
  SCHEDULE_LATE_MS_MAX,
  SCHEDULE_RUNS_MAX,
  scheduledCallOf,
  scheduleIdOf,
  scheduleProblemOf,
  scheduleWakeTimeOf,
  unusedTriggerTime,
} from "./schedule.ts";
export {
  closedGapAt,
  gapsAfterRewind,
  gapsAfterStep,
  latestTimeOfSchedule,
} from "./schedule-gaps.ts";
export { DecryptedContentCaches, type IsScopeKeyDestroyed } from "./security/content-caches.ts";
export type { EncryptionContext } from "./security/encrypted-form.ts";
export {
  COMPRESSED_KIND_BIT,
  DESTROYED_TEXT,
  ENCRYPTED_BYTES_MIN,
  ENCRYPTED_KINDS,
  ENCRYPTED_MARK_BYTES,
  ENCRYPTED_TEXT_PREFIX,
  encryptedKindOf,
  isEncryptedText,
  markEncrypted,
  packEncryptedParts,
  splitDueTime,
  unpackEncryptedParts,
} from "./security/encrypted-form.ts";
export type { IfHasUserContents } from "./security/has-contents.ts";
export { hideSignedTokens, SIGNED_TOKEN_PREFIX } from "./security/signed-token.ts";
export {
  type BuiltInParserName,
  builtInRouteOf,
  isInvocationlessService,
  LINKS_SERVICE,
  OBJECTS_SERVICE,
  STREAMS_SERVICE,
} from "./services/built-in-services.ts";
export { DIAL_IN_NAME_RULE, isDialInName } from "./services/dial-in-name.ts";
export type {
  Manifest,
  ManifestHandler,
  ManifestInput,
  ManifestOptions,
  ManifestOutput,
  ManifestRetryPolicy,
  ManifestService,
} from "./services/manifest.ts";
export type {
  ConfiguredOptions,
  PartialServiceOptions,
  ServiceOptionCaps,
  ServiceOptions,
  SettingValue,
} from "./services/service-settings.ts";
export { buildServiceOptions, SERVICE_SETTINGS } from "./services/service-settings.ts";
export type {
  QueuedRetry,
  RetryRange,
  SkippedAttempts,
  StoredRetry,
  Suspicion,
} from "./stored-retry.ts";
export { parseRetryRange, retryRangeNameOf } from "./stored-retry.ts";
export {
  FIRST_OFFSET,
  findStreamAddressProblem,
  formatOffset,
  formatStreamAddress,
  parseOffset,
  parseStreamAddress,
  type StreamAddress,
  type StreamOffset,
  streamIdOf,
  streamPathOf,
} from "./streams/stream.ts";
export {
  type AddressedStreamWrite,
  type AttachedStream,
  type BuiltInRequest,
  type LinkedWait,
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
} from "./streams/stream-action.ts";
export {
  concatBytes,
  encodeResetMessage,
  isJsonStream,
  isTextStream,
  JSON_STREAM_TYPE,
  mediaTypeOf,
  readJsonMessages,
  type StreamMessages,
} from "./streams/stream-messages.ts";
export type { SpanReference } from "./trace-context.ts";
export {
  formatTraceContext,
  isTraceSampled,
  parseTraceContext,
  traceContextOf,
  traceHeadersOf,
  traceIdIn,
  traceParentIn,
} from "./trace-context.ts";
