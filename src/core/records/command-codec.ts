/** Stored form of log records. Field and case numbers are never reused; see the README. */

import { ByteWriter } from "#base/byte-writer";
import { isCompressed } from "#base/compressed-header";
import {
  bool,
  bytes,
  type Codec,
  decode,
  encodeToSharedChunk,
  field,
  message,
  optional,
  repeated,
  string,
  stringEnum,
  uint,
  union,
  variant,
} from "#base/wire-codec";
import { COMPRESSED_BYTES_MIN, compress, decompress } from "#compression";
import type { AttemptEvent, InvocationId, QueuedRetry } from "#core/model/index";
import type { SleepTimer } from "#core/state-machine/command";
import type { RewoundSchedule } from "#core/state-machine/commands/rewind-times";
import type {
  Command,
  CommandOf,
  DeliveredMessage,
  LogRecord,
  OperatorStepResult,
  PinChange,
  RetentionExpiry,
  Timer,
} from "#core/state-machine/index";
import { auditBatchFields } from "./audit-codec.ts";
import { catalogueStepCodec } from "./catalogue-codec.ts";
import { configureChangesFields, moveChangeSinkFields } from "./change-codec.ts";
import { payloadBytesOf } from "./command-kinds.ts";
import { callFlowCodec } from "./flow-codec.ts";
import { formatAllows, NEWEST_FORMAT } from "./formats.ts";
import { importBatchFields } from "./import-codec.ts";
import { journalCommandCodec, resolvedCallCodec } from "./journal-command.ts";
import {
  COMPACT_VALUE_BYTES_MIN,
  type CompactCommandEvent,
  compactCommandValues,
  expandCompactEvent,
} from "./lean-command.ts";
import { levelChangeFields } from "./level-change-codec.ts";
import {
  attemptFailureCodec,
  deploymentIdCodec,
  failureCodec,
  fieldWithDefault,
  futureCodec,
  invocationIdCodec,
  invocationRequestCodec,
  invocationResultCodec,
  notificationResultCodec,
  optionalList,
  requestIdCodec,
  retentionCodec,
  signalIdCodec,
} from "./model-codec.ts";
import { ingestBatchFields, producerListFields } from "./producer-codec.ts";
import {
  digestSliceCodec,
  outboxMessageCodec,
  ruleCodec,
  stateMutationCodec,
  storedRetryCodec,
  workflowInstanceCodec,
} from "./row-codec.ts";
import {
  nextDueCodec,
  resolvedScheduleCalleeCodec,
  scheduleChangeCodec,
  scheduleDefinitionCodec,
  scheduleWakeUpCodec,
} from "./schedule-codec.ts";
import { streamBatchFields, streamRequestCodec } from "./stream-codec.ts";
import { attemptFailureReportCodec, backOffErrorCodec, permitCodec } from "./ticket-codec.ts";

const commandEvent = {
  type: field(1, uint),
  body: field(2, bytes),
  requiresAck: field(3, bool),
  command: field(4, journalCommandCodec),
};

const storedEventCodec = union<AttemptEvent | CompactCommandEvent>({
  pin: variant(1, {
    deploymentId: field(1, deploymentIdCodec),
    protocolVersion: field(2, uint),
    libraryOrder: optional(3, string),
  }),
  command: variant(2, commandEvent),
  "lean-command": variant(9, {
    ...commandEvent,
    valueStart: field(5, uint),
    valueLength: field(6, uint),
  }),
  "run-completion": variant(3, {
    completionId: field(1, uint),
    result: field(2, invocationResultCodec),
    ackOnly: field(3, bool),
    rejection: optional(4, backOffErrorCodec),
  }),
  suspend: variant(4, {
    future: field(1, futureCodec),
    recordEvent: field(2, bool),
    earlierRaces: optional(3, futureCodec),
  }),
  end: variant(5, { notesCancel: optional(1, bool) }),
  "fail-attempt": variant(6, {
    cause: field(1, attemptFailureCodec),
    isOwnEvent: optional(2, bool),
    limits: optional(3, attemptFailureReportCodec),
    retry: optional(4, storedRetryCodec),
  }),
  started: variant(10, { upTo: field(1, uint) }),
  "ask-limits": variant(11, { number: field(1, uint), mayLackSteps: optional(2, bool) }),
  pause: variant(7, {
    cause: optional(1, attemptFailureCodec),
    isAskedFor: optional(2, bool),
    neverStarted: optional(3, bool),
  }),
  fail: variant(8, {
    failure: field(1, failureCodec),
    notesCancel: optional(2, bool),
    onFailure: optional(3, resolvedCallCodec),
  }),
});

const attemptEventCodec: Codec<AttemptEvent> = {
  wireType: 2,
  write: (writer, event) => storedEventCodec.write(writer, event),
  read: (reader) => expandCompactEvent(storedEventCodec.read(reader)),
};

export const attemptReportFields = {
  invocationId: field(1, invocationIdCodec),
  token: field(2, uint),
  events: repeated(3, attemptEventCodec),
  leadership: optional(4, uint),
  sequence: optional(5, uint),
};

const sleepTimer = variant<SleepTimer>(1, {
  timeMs: field(1, uint),
  invocationId: field(2, invocationIdCodec),
  completionId: field(3, uint),
  incarnation: fieldWithDefault(4, uint, 0),
});

const timerCodec: Codec<Timer> = union<Timer>({
  sleep: sleepTimer,
  start: variant(2, { timeMs: field(1, uint), invocationId: field(2, invocationIdCodec) }),
  schedule: variant(3, { timeMs: field(1, uint), scheduleId: field(2, invocationIdCodec) }),
  group: variant(4, { timeMs: field(1, uint), groupId: field(2, invocationIdCodec) }),
  stream: variant(5, { timeMs: field(1, uint), streamId: field(2, invocationIdCodec) }),
  claims: variant(6, { timeMs: field(1, uint), invocationId: field(2, invocationIdCodec) }),
});

const deliveredCodec: Codec<DeliveredMessage> = message<DeliveredMessage>({
  sequence: field(1, uint),
  message: field(2, outboxMessageCodec),
});

const deliver = variant<CommandOf<"deliver">>(4, {
  producer: field(1, uint),
  items: repeated(2, deliveredCodec),
  cut: optional(3, uint),
});

/** Encodes a delivery of outbox messages, both between nodes and in the receiver's log. */
export const deliverCommandCodec: Codec<CommandOf<"deliver">> = deliver.codecOf("deliver");

const expiryCodec: Codec<RetentionExpiry> = message<RetentionExpiry>({
  timeMs: field(1, uint),
  invocationId: field(2, invocationIdCodec),
  kind: field(3, stringEnum("completion", "journal")),
});

const pinChangeCodec: Codec<PinChange> = union<PinChange>({
  keep: variant(1, {}),
  unpin: variant(3, {}),
  move: variant(2, {
    deploymentId: field(1, deploymentIdCodec),
    minProtocolVersion: field(2, uint),
    maxProtocolVersion: field(3, uint),
    lenient: field(4, bool),
  }),
});

export const operatorStepResultCodec: Codec<OperatorStepResult> = message<OperatorStepResult>({
  index: field(1, uint),
  result: field(2, invocationResultCodec),
});

const operation = {
  invocationId: field(1, invocationIdCodec),
  requestId: optional(2, requestIdCodec),
  deduplicationId: optional(15, string),
};

const commandCodec: Codec<Command> = union<Command>({
  invoke: variant(1, {
    request: field(1, invocationRequestCodec),
    requestId: optional(2, requestIdCodec),
    mode: field(3, stringEnum("call", "send")),
    isFresh: optional(4, bool),
    submission: optional(5, string),
  }),
  "attempt-event": variant(2, { ...attemptReportFields, requestId: optional(6, requestIdCodec) }),
  "fire-timers": variant(3, { timers: repeated(1, timerCodec) }),
  "sweep-timers": variant(38, {
    timers: repeated(1, sleepTimer.codecOf("sleep")),
    upToMs: field(2, uint),
  }),
  deliver,
  "truncate-outbox": variant(5, { upTo: field(1, uint), cut: optional(2, uint) }),
  "mark-cut": variant(26, { cut: field(1, uint) }),
  "attach-invocation": variant(6, {
    invocationId: field(1, invocationIdCodec),
    requestId: field(2, requestIdCodec),
  }),
  "append-signal": variant(7, {
    invocationId: field(1, invocationIdCodec),
    requestId: optional(2, requestIdCodec),
    signal: field(3, signalIdCodec),
    result: field(4, notificationResultCodec),
    ifOpen: optional(5, bool),
    checkedLength: optional(6, uint),
    rerunTag: optional(7, uint),
    deduplicationId: optional(15, string),
  }),
  "cancel-invocation": variant(8, operation),
  "kill-invocation": variant(9, { ...operation, failure: optional(3, failureCodec) }),
  "pause-invocation": variant(10, { ...operation, afterStep: optional(3, bool) }),
  "resume-invocation": variant(11, {
    ...operation,
    pinChange: field(3, pinChangeCodec),
    given: optional(4, operatorStepResultCodec),
  }),
  "restart-invocation": variant(12, {
    ...operation,
    newInvocationId: field(3, invocationIdCodec),
    from: field(4, uint),
    pinChange: field(5, pinChangeCodec),
    retention: field(6, retentionCodec),
    input: optional(7, bytes),
    given: optional(8, operatorStepResultCodec),
    inputType: optional(9, string),
    checksState: optional(10, bool),
    permits: optionalList(11, permitCodec),
    writers: optionalList(12, streamRequestCodec),
    flow: optional(13, callFlowCodec),
    once: optional(14, bool),
  }),
  "purge-invocation": variant(13, operation),
  "purge-journal": variant(14, operation),
  "purge-expired": variant(15, { expiries: repeated(1, expiryCodec) }),
  "patch-state": variant(16, {
    mutation: field(1, stateMutationCodec),
    requestId: optional(2, requestIdCodec),
    promisesOf: optional(3, invocationIdCodec),
    deduplicationId: optional(15, string),
  }),
  "update-rules": variant(17, { rules: repeated(1, ruleCodec) }),
  "wake-limits": variant(30, {
    idle: repeated(1, string),
    claimants: optionalList(2, invocationIdCodec),
    granted: optionalList(3, string),
  }),
  "tend-objects": variant(32, { step: field(1, catalogueStepCodec) }),
  "review-claims": variant(34, {
    reviewed: repeated(1, invocationIdCodec),
    held: repeated(2, invocationIdCodec),
    neverStarted: repeated(3, invocationIdCodec),
    passing: optional(
      4,
      message<{ invocationId: InvocationId; level: string }>({
        invocationId: field(1, invocationIdCodec),
        level: field(2, string),
      }),
    ),
  }),
  "renew-retries": variant(35, {
    retries: repeated(
      1,
      message<QueuedRetry>({ invocationId: field(1, invocationIdCodec), dueAtMs: field(2, uint) }),
    ),
  }),
  "change-level": variant(36, {
    ...levelChangeFields,
    requestId: optional(3, requestIdCodec),
    deduplicationId: optional(15, string),
  }),
  "rewind-times": variant(37, {
    meters: optionalList(1, string),
    schedules: optionalList(
      2,
      message<RewoundSchedule>({
        scheduleId: field(1, invocationIdCodec),
        revision: field(2, uint),
        next: optional(3, nextDueCodec),
      }),
    ),
    retries: optionalList(3, invocationIdCodec),
    leases: optionalList(4, invocationIdCodec),
  }),
  "check-digest": variant(18, { slice: optional(1, digestSliceCodec) }),
  "fire-schedules": variant(19, { turns: repeated(1, scheduleWakeUpCodec) }),
  "put-schedule": variant(20, {
    scheduleId: field(1, invocationIdCodec),
    requestId: optional(2, requestIdCodec),
    definition: field(3, scheduleDefinitionCodec),
    next: optional(4, nextDueCodec),
    expected: optional(5, uint),
    isStrict: optional(6, bool),
    callee: optional(7, resolvedScheduleCalleeCodec),
    deduplicationId: optional(15, string),
  }),
  "change-schedule": variant(21, {
    scheduleId: field(1, invocationIdCodec),
    requestId: optional(2, requestIdCodec),
    change: field(3, scheduleChangeCodec),
    isStrict: optional(4, bool),
    deduplicationId: optional(15, string),
  }),
  "complete-promise": variant(22, {
    ...operation,
    instance: field(3, workflowInstanceCodec),
    promise: field(4, string),
    result: field(5, invocationResultCodec),
    ifOpen: optional(6, bool),
    checkedLength: optional(7, uint),
  }),
  "configure-changes": variant(28, {
    ...configureChangesFields,
    requestId: optional(15, requestIdCodec),
  }),
  "move-change-sink": variant(29, {
    ...moveChangeSinkFields,
    requestId: optional(15, requestIdCodec),
  }),
  "append-audit": variant(23, { ...auditBatchFields, requestId: optional(15, requestIdCodec) }),
  ingest: variant(24, { ...ingestBatchFields, requestId: optional(15, requestIdCodec) }),
  "write-streams": variant(31, { ...streamBatchFields, requestId: optional(15, requestIdCodec) }),
  "import-rows": variant(33, { ...importBatchFields, requestId: optional(15, requestIdCodec) }),
  "list-producers": variant(25, { ...producerListFields, requestId: optional(15, requestIdCodec) }),
});

const recordCodec: Codec<LogRecord> = message<LogRecord>({
  timeMs: field(1, uint),
  command: field(2, commandCodec),
});

/**
 * Extra bytes to allocate for a log record, in addition to its payload. They usually suffice for
 * the other fields.
 */
const SPARE_BYTES = 4 * 1024;
/** Records up to this size are encoded into one reused buffer before they are compressed. */
const SCRATCH_BYTES = 8 * 1024 * 1024;
let scratch: Uint8Array | undefined;

/**
 * Encodes a record for the log; the caller owns the result.
 *
 * @param payloadBytes the approximate size of the values in the record
 * @param format the newest format that all nodes can read
 */
export function encodeRecord(
  record: LogRecord,
  payloadBytes = 0,
  format = NEWEST_FORMAT,
): Uint8Array {
  const isLean = formatAllows(format, "values-once") && payloadBytes >= COMPACT_VALUE_BYTES_MIN;
  const stored = isLean ? { ...record, command: compactCommandValues(record.command) } : record;
  if (payloadBytes < COMPRESSED_BYTES_MIN) return encodeToSharedChunk(recordCodec, stored);
  scratch ??= new Uint8Array(SCRATCH_BYTES);
  const expectedBytes = payloadBytesOf(stored.command) + SPARE_BYTES;
  const writer = new ByteWriter(expectedBytes > SCRATCH_BYTES ? expectedBytes : scratch);
  recordCodec.write(writer, stored);
  const { written } = writer;
  const compressed = formatAllows(format, "compression") ? compress(written) : undefined;
  return compressed ?? (written.buffer === scratch.buffer ? written.slice() : written);
}

/** Decodes a record of the log; byte fields may be views of it. Throws `WireFormatError`. */
export function decodeRecord(data: Uint8Array): LogRecord {
  return decode(recordCodec, isCompressed(data) ? decompress(data) : data);
}
