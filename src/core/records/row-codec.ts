/** Stored form of table rows. Field and case numbers are never reused; see the README. */

import {
  bool,
  bytes,
  type Codec,
  encode,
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
import type {
  InboxedPosition,
  InvocationMetadata,
  InvocationStatus,
  JournalEntry,
  JournalPosition,
  OpenSleep,
  ResponseSink,
  StartedInvocationFields,
  StoredRetry,
  Uint64Halves,
} from "#core/model/index";
import type { WaitsFeatureRule } from "#core/state-machine/flow-control/wait-rule";
import {
  type DigestSlice,
  type EventRule,
  type InboxItem,
  type InvocationSink,
  type JournalEvent,
  type LimitRule,
  type LimitWaiter,
  type OutboxMessage,
  PAUSED_QUEUE_PREFIX,
  type PartitionRule,
  type PromiseListener,
  type PromiseStatus,
  type StateMutation,
  type StoredEvent,
  type WorkflowInstance,
} from "#core/state-machine/index";
import type { ObjectCatalogueRule } from "#core/state-machine/objects/catalogue";
import { objectRuleCodec } from "./catalogue-codec.ts";
import { callFlowCodec, flowLimitsCodec } from "./flow-codec.ts";
import { GROUP_MESSAGE_CODECS, membershipCodec } from "./group-codec.ts";
import {
  attemptFailureCodec,
  deploymentIdCodec,
  fieldWithDefault,
  futureCodec,
  invocationIdCodec,
  invocationRequestCodec,
  invocationResultCodec,
  invocationSinkVariant,
  invokedByCodec,
  notificationResultCodec,
  optionalList,
  pinCodec,
  requestIdCodec,
  retentionCodec,
  signalIdCodec,
  sinkCodec,
  stateEntryCodec,
  targetCodec,
} from "./model-codec.ts";
import { attachedStreamCodec, STREAM_MESSAGE_CODECS } from "./stream-codec.ts";
import { ticketMessageVariants, waitRuleCodec } from "./ticket-codec.ts";

export const randomSeedCodec: Codec<Uint64Halves> = message<Uint64Halves>({
  high: field(1, uint),
  low: field(2, uint),
});

const metadataCodec: Codec<InvocationMetadata> = message<InvocationMetadata>({
  target: field(1, targetCodec),
  idempotencyKey: optional(2, string),
  limitKey: optional(3, string),
  retention: field(4, retentionCodec),
  invokedBy: field(5, invokedByCodec),
  traceParent: optional(6, string),
  restartedFrom: optional(7, invocationIdCodec),
  createdAtMs: field(8, uint),
  incarnation: fieldWithDefault(10, uint, 0),
  randomSeed: optional(11, randomSeedCodec),
  executionTimeMs: optional(9, uint),
  submission: optional(12, string),
  lineage: optional(13, string),
  senderScope: optional(14, string),
  checkedCommands: optional(15, uint),
  flow: optional(16, callFlowCodec),
  hasClaims: optional(17, bool),
  seat: optional(20, membershipCodec),
  streams: optionalList(21, attachedStreamCodec),
  isExpiry: optional(22, bool),
  inputBytes: optional(23, uint),
  restrictedSignalMax: optional(24, uint),
  hasRefusedBackend: optional(25, bool),
  supersededBy: optional(26, invocationIdCodec),
});

export const storedRetryCodec = message<StoredRetry>({
  attemptCount: field(1, uint),
  budgetUsed: field(2, uint),
  failuresSinceEntry: field(3, uint),
  failingSinceMs: field(4, uint),
  lastStartAtMs: field(5, uint),
  dueAtMs: optional(6, uint),
  deploymentId: optional(7, deploymentIdCodec),
  isQueued: field(9, bool),
  rejectionCount: field(10, uint),
  server: optional(11, string),
  cause: optional(12, attemptFailureCodec),
  skipped: optional(
    13,
    message({ count: field(1, uint), untilMs: field(2, uint), sinceMs: field(3, uint) }),
  ),
  lostCount: optional(14, uint),
  suspicion: optional(
    15,
    message({
      losses: field(1, uint),
      lifetimeMs: field(2, uint),
      isMute: field(3, bool),
      lostAtMs: field(4, uint),
      trialAtMs: field(5, uint),
      windowEndMs: field(6, uint),
      series: field(
        7,
        message({
          trials: field(1, uint),
          minMs: field(2, uint),
          maxMs: field(3, uint),
          spanMs: field(4, uint),
          crashes: field(5, uint),
        }),
      ),
    }),
  ),
  isPatient: optional(20, bool),
  watchedUntilMs: optional(21, uint),
  awaitsSuccess: optional(22, bool),
  ownFailures: optional(23, uint),
});

const openSleepCodec = message<OpenSleep>({ timeMs: field(1, uint), completionId: field(2, uint) });

/** The row of a page of open sleeps. */
export interface StoredSleepPage {
  readonly sleeps: readonly OpenSleep[];
}

export const sleepPageCodec: Codec<StoredSleepPage> = message<StoredSleepPage>({
  sleeps: repeated(1, openSleepCodec),
});

const journalPositionCodec: Codec<JournalPosition> = message<JournalPosition>({
  length: field(1, uint),
  commandCount: field(2, uint),
  outputIndex: optional(3, uint),
  eventCount: field(4, uint),
  lastEvent: optional(5, string),
  bytes: optional(6, uint),
  sleeps: optionalList(7, openSleepCodec),
  sleepPageCount: optional(8, uint),
});

const queueCodec: Codec<InboxedPosition> = message<InboxedPosition>({
  kind: field(1, stringEnum("inbox", "limit", "group")),
  sequence: field(2, uint),
});

const startedCodec: Codec<StartedInvocationFields> = message<StartedInvocationFields>({
  journal: field(1, journalPositionCodec),
  pin: optional(2, pinCodec),
  inboxedAtMs: optional(3, uint),
  runningAtMs: field(4, uint),
});

const live = {
  metadata: field(1, metadataCodec),
  sinks: repeated(2, sinkCodec),
  modifiedAtMs: field(3, uint),
};

const started = {
  journal: field(4, journalPositionCodec),
  pin: optional(5, pinCodec),
  inboxedAtMs: optional(6, uint),
  runningAtMs: field(7, uint),
};

/** The tag of the case `suspended` in `statusCodec`: field 4, length-delimited. */
const SUSPENDED_TAG = (4 << 3) | 2;

export const statusCodec: Codec<InvocationStatus> = union<InvocationStatus>({
  scheduled: variant(1, live),
  inboxed: variant(2, {
    ...live,
    inboxedAtMs: field(4, uint),
    queue: field(5, queueCodec),
    resumed: optional(6, startedCodec),
  }),
  invoked: variant(3, {
    ...live,
    ...started,
    token: field(8, uint),
    isPausing: optional(9, bool),
    retry: optional(10, storedRetryCodec),
    leadership: optional(11, uint),
    sequence: optional(12, uint),
    isNewlyCancelled: optional(13, bool),
  }),
  suspended: variant(4, { ...live, ...started, awaiting: field(8, futureCodec) }),
  paused: variant(5, { ...live, ...started, hasEnded: optional(8, bool) }),
  completed: variant(6, {
    metadata: field(1, metadataCodec),
    modifiedAtMs: field(2, uint),
    completedAtMs: field(3, uint),
    result: field(4, invocationResultCodec),
    pin: optional(5, pinCodec),
    journalLength: field(6, uint),
    commandCount: field(7, uint),
    eventCount: field(8, uint),
    inboxedAtMs: optional(9, uint),
    runningAtMs: field(10, uint),
    wasCancelled: optional(11, bool),
    journalBytes: optional(12, uint),
  }),
});

/** Returns whether an encoded status is `suspended`, without decoding it. */
export function isEncodedStatusSuspended(status: Uint8Array): boolean {
  // Skip the leading length, a varint that ends with the first byte below 0x80.
  const lengthEnd = status.findIndex((byte) => byte < 0x80);
  return status[lengthEnd + 1] === SUSPENDED_TAG;
}

export const journalEntryCodec: Codec<JournalEntry> = message<JournalEntry>({
  type: field(1, uint),
  body: field(2, bytes),
  appendedAtMs: field(3, uint),
});

/** A run of consecutive journal entries, stored under the index of the first. */
export interface JournalChunk {
  readonly entries: readonly JournalEntry[];
}

export const journalChunkCodec: Codec<JournalChunk> = message<JournalChunk>({
  entries: repeated(1, journalEntryCodec),
});

const journalEventCodec: Codec<JournalEvent> = union<JournalEvent>({
  "transient-error": variant(1, { cause: field(1, attemptFailureCodec) }),
  paused: variant(2, { cause: optional(1, attemptFailureCodec) }),
  suspended: variant(3, {
    awaiting: field(1, futureCodec),
    earlierRaces: optional(2, futureCodec),
  }),
});

export const storedEventCodec: Codec<StoredEvent> = message<StoredEvent>({
  afterJournalEntryIndex: field(1, uint),
  appendedAtMs: field(2, uint),
  event: field(3, journalEventCodec),
});

export const stateMutationCodec: Codec<StateMutation> = message<StateMutation>({
  serviceType: field(1, stringEnum("virtual-object", "workflow")),
  service: field(2, string),
  key: field(3, string),
  scope: optional(4, string),
  expectedVersion: optional(5, string),
  state: repeated(6, stateEntryCodec),
  waiter: optional(7, requestIdCodec),
});

export const workflowInstanceCodec: Codec<WorkflowInstance> = message<WorkflowInstance>({
  service: field(1, string),
  key: field(2, string),
  scope: optional(3, string),
});

export const inboxItemCodec: Codec<InboxItem> = union<InboxItem>({
  invocation: variant(1, { invocationId: field(1, invocationIdCodec) }),
  mutation: variant(2, { mutation: field(1, stateMutationCodec) }),
});

export const limitWaiterCodec: Codec<LimitWaiter> = message<LimitWaiter>({
  sequence: field(1, uint),
  invocationId: field(2, invocationIdCodec),
  limitKey: optional(3, string),
  holdsLock: field(4, bool),
  readySinceMs: field(5, uint),
  incarnation: fieldWithDefault(6, uint, 0),
});

const promiseListenerCodec: Codec<PromiseListener> = message<PromiseListener>({
  invocationId: field(1, invocationIdCodec),
  completionId: field(2, uint),
  incarnation: fieldWithDefault(3, uint, 0),
});

export const promiseCodec: Codec<PromiseStatus> = message<PromiseStatus>({
  result: optional(1, invocationResultCodec),
  listeners: repeated(2, promiseListenerCodec),
  listenerPage: optional(3, uint),
  isRestricted: optional(4, bool),
});

/**
 * A page of waiting callers, stored in a separate row from the invocation or promise that they wait
 * for.
 */
export interface StoredSinkPage {
  readonly sinks: readonly ResponseSink[];
}

export const sinkPageCodec: Codec<StoredSinkPage> = message<StoredSinkPage>({
  sinks: repeated(1, sinkCodec),
});

/**
 * Encodes a waiting caller that is an invocation. It is the only kind of caller to which another
 * partition can send a result.
 */
const invocationSinkCodec: Codec<InvocationSink> = union<InvocationSink>({
  invocation: invocationSinkVariant,
});

export const outboxMessageCodec: Codec<OutboxMessage> = union<OutboxMessage>({
  ...GROUP_MESSAGE_CODECS,
  ...STREAM_MESSAGE_CODECS,
  invoke: variant(1, {
    request: field(1, invocationRequestCodec),
    sink: optional(2, invocationSinkCodec),
  }),
  complete: variant(2, {
    targetId: field(1, invocationIdCodec),
    completionId: field(2, uint),
    notificationType: field(3, uint),
    result: field(4, notificationResultCodec),
    incarnation: fieldWithDefault(5, uint, 0),
    runId: optional(6, invocationIdCodec),
  }),
  signal: variant(3, {
    targetId: field(1, invocationIdCodec),
    signal: field(2, signalIdCodec),
    result: field(3, notificationResultCodec),
    rerunTag: optional(4, uint),
    tenant: optional(5, string),
  }),
  kill: variant(4, {
    targetId: field(1, invocationIdCodec),
    tenant: optional(2, string),
    callerId: optional(3, invocationIdCodec),
    sparesSends: optional(4, bool),
  }),
  attach: variant(5, {
    targetId: field(1, invocationIdCodec),
    sink: field(2, invocationSinkCodec),
    blocking: field(3, bool),
    tenant: optional(4, string),
  }),
  "answer-page": variant(7, {
    targetId: field(1, invocationIdCodec),
    page: field(2, uint),
    target: optional(3, targetCodec),
    result: optional(4, invocationResultCodec),
  }),
  "continue-kill": variant(8, {
    targetId: field(1, invocationIdCodec),
    incarnation: field(2, uint),
    from: field(3, uint),
    requestId: optional(4, requestIdCodec),
    sparesSends: optional(5, bool),
  }),
  "drop-sleeps": variant(26, {
    targetId: field(1, invocationIdCodec),
    incarnation: field(2, uint),
    page: field(3, uint),
  }),
  "release-lock": variant(9, {
    targetId: field(1, invocationIdCodec),
    instance: field(2, string),
  }),
  "start-waiters": variant(6, { targetId: field(1, invocationIdCodec) }),
  ...ticketMessageVariants,
});

type StoredRule = Omit<LimitRule, "kind"> & {
  readonly event?: Omit<EventRule, "kind"> | undefined;
  readonly keepsLineages?: boolean | undefined;
  readonly objects?: Omit<ObjectCatalogueRule, "kind"> | undefined;
  readonly waits?: Omit<WaitsFeatureRule, "kind"> | undefined;
};

const eventRuleCodec = message<Omit<EventRule, "kind">>({
  name: field(1, string),
  service: optional(2, string),
  handler: optional(3, string),
  onCompleted: field(4, bool),
  onFailed: field(5, bool),
  includesResult: field(6, bool),
  destination: field(7, string),
  retentionMs: field(8, uint),
  onPaused: optional(9, bool),
});

const storedRuleCodec = message<StoredRule>({
  pattern: field(1, string),
  concurrency: field(2, uint),
  event: optional(9, eventRuleCodec),
  keepsLineages: optional(10, bool),
  flow: optional(11, flowLimitsCodec),
  objects: optional(12, objectRuleCodec),
  waits: optional(13, waitRuleCodec),
});

/**
 * Converts a partition rule of any kind to its stored form, which looks like a concurrency limit so
 * that every version can read it. For example, a paused queue becomes a limit of zero on a pattern
 * that matches no scope.
 */
function storedRule(rule: PartitionRule): StoredRule {
  switch (rule.kind) {
    case "limit":
      return rule;
    case "pause":
      return { pattern: rule.path, concurrency: 0 };
    case "event":
      return { pattern: "", concurrency: 0, event: rule };
    case "objects":
      return { pattern: "", concurrency: 0, objects: rule };
    case "waits":
      return { pattern: "", concurrency: 0, waits: rule };
    case "lineage":
      return { pattern: "", concurrency: 0, keepsLineages: true };
  }
}

export const ruleCodec: Codec<PartitionRule> = {
  wireType: 2,
  write: (writer, rule) => storedRuleCodec.write(writer, storedRule(rule)),
  read: (reader) => {
    const { event, keepsLineages, flow, objects, waits, ...stored } = storedRuleCodec.read(reader);
    if (keepsLineages === true) return { kind: "lineage" };
    if (event !== undefined) return { kind: "event", ...event };
    if (objects !== undefined) return { kind: "objects", ...objects };
    if (waits !== undefined) return { kind: "waits", ...waits };
    const { pattern } = stored;
    return pattern.startsWith(PAUSED_QUEUE_PREFIX)
      ? { kind: "pause", path: pattern }
      : { kind: "limit", ...stored, ...(flow && { flow }) };
  },
};

/** All rules of a partition, as a row. */
export const rulesCodec = message<{ readonly rules: readonly PartitionRule[] }>({
  rules: repeated(1, ruleCodec),
});

/** Returns whether two lists of rules have the same stored form. */
export function areSameRules(
  left: readonly PartitionRule[],
  right: readonly PartitionRule[],
): boolean {
  const stored = encode(rulesCodec, { rules: left });
  return Buffer.compare(stored, encode(rulesCodec, { rules: right })) === 0;
}

export const digestSliceCodec: Codec<DigestSlice> = message<DigestSlice>({
  from: field(1, bytes),
  bytesMax: field(2, uint),
  equalAtMs: optional(3, uint),
  difference: optional(4, string),
});
