// What is written into the log is what is read from it, for every command.

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type {
  AttemptEvent,
  AttemptFailure,
  BuiltInRequest,
  JournalCommand,
  PermitRequest,
  ScheduleDefinition,
  ScheduleTiming,
} from "#core/model/index";
import { decodeRecord, encodeRecord } from "#core/records/command-codec";
import type { TicketOutcome } from "#core/state-machine/flow-control/tickets";
import type {
  Command,
  CommandOf,
  InvocationSink,
  OutboxMessage,
  PartitionRule,
  PinChange,
  RequestId,
  RetentionExpiry,
  ScheduleChange,
  ScheduleWakeUp,
  StateMutation,
  Timer,
} from "#core/state-machine/index";
import type { CatalogueStep } from "#core/state-machine/objects/catalogue";
import { EVERY_ROW } from "#fixtures/imported-rows";
import {
  type Cases,
  invocationId,
  list,
  optional,
  payload,
  text,
  uint,
  union,
} from "./arbitraries.ts";
import {
  call,
  callFlow,
  deploymentId,
  failure,
  future,
  notification,
  request,
  result,
  retention,
  signal,
  target,
} from "./model-arbitraries.ts";
import {
  streamBatch,
  streamMessages,
  streamRequest,
  streamRequestFields,
} from "./stream-arbitraries.ts";

const units = list(fc.tuple(text, uint));
const numbered = { key: text, completionId: uint };
const journalCommand = union<JournalCommand>({
  "record-only": {},
  output: { result, used: optional(units) },
  "get-lazy-state": numbered,
  "get-lazy-state-keys": { completionId: uint },
  "set-state": { key: text, value: payload },
  "clear-state": { key: text },
  "clear-all-state": {},
  "get-promise": numbered,
  "peek-promise": numbered,
  "complete-promise": { ...numbered, result },
  sleep: { wakeUpTimeMs: uint, completionId: uint },
  call: { call, invocationIdCompletionId: uint, completionId: uint },
  "one-way-call": { call, invocationIdCompletionId: uint, invokeTimeMs: uint },
  "send-signal": { targetId: invocationId, signal, result: notification },
  "attach-invocation": { targetId: invocationId, completionId: uint },
  "get-invocation-output": { targetId: invocationId, completionId: uint },
  permit: {
    request: union<PermitRequest>({
      acquire: {
        limit: text,
        cost: units,
        priority: optional(uint),
        maxWaitMs: optional(uint),
        freesOnBackOff: optional(fc.boolean()),
      },
      release: { permit: text, used: units },
      invalid: { problem: text },
    }),
    calleeId: invocationId,
    invocationIdCompletionId: uint,
    completionId: optional(uint),
  },
  "built-in": {
    request: union<BuiltInRequest>({ stream: streamRequestFields, answered: { result } }),
    calleeId: invocationId,
    invocationIdCompletionId: uint,
    completionId: optional(uint),
  },
});
const cause: fc.Arbitrary<AttemptFailure> = fc.record({
  failure,
  documentedCode: optional(text),
  relatedCommandIndex: optional(uint),
  relatedCommandName: optional(text),
  relatedCommandType: optional(text),
});
const unbilled = { delayMs: optional(uint), concerns: optional(text) };
const rejection = optional(fc.record({ word: text, ...unbilled }));
const failureNote = fc.record({
  freesSlots: fc.boolean(),
  neverStarted: fc.boolean(),
  mayLackSteps: optional(fc.boolean()),
  word: optional(text),
  ...unbilled,
});
const attemptEvent = union<AttemptEvent>({
  pin: { deploymentId, protocolVersion: fc.nat() },
  command: {
    type: fc.nat({ max: 0x7fff }),
    body: payload,
    requiresAck: fc.boolean(),
    command: journalCommand,
  },
  "run-completion": { completionId: uint, result, ackOnly: fc.boolean(), rejection },
  suspend: { future, recordEvent: fc.boolean(), earlierRaces: optional(future) },
  end: {},
  "fail-attempt": { cause, limits: optional(failureNote) },
  started: { upTo: uint },
  "ask-limits": { number: uint, mayLackSteps: optional(fc.boolean()) },
  pause: {
    cause: optional(cause),
    isAskedFor: optional(fc.boolean()),
    neverStarted: optional(fc.boolean()),
  },
  fail: { failure },
});

const ids = list(invocationId);
const sleep = { timeMs: uint, invocationId, completionId: uint, incarnation: uint };
const timer = union<Timer>({
  sleep,
  start: { timeMs: uint, invocationId },
  schedule: { timeMs: uint, scheduleId: invocationId },
  group: { timeMs: uint, groupId: invocationId },
  stream: { timeMs: uint, streamId: invocationId },
  claims: { timeMs: uint, invocationId },
});
const expiry: fc.Arbitrary<RetentionExpiry> = fc.record({
  timeMs: uint,
  invocationId,
  kind: fc.constantFrom("completion", "journal"),
});
const sink: fc.Arbitrary<InvocationSink> = fc.record({
  kind: fc.constant("invocation"),
  invocationId,
  completionId: uint,
  notificationType: fc.nat({ max: 0xffff }),
  incarnation: uint,
  runId: optional(invocationId),
});
const ofTicket = { targetId: invocationId, number: uint };
const member = fc.record({
  id: invocationId,
  ticket: uint,
  call: optional(request),
  priority: optional(uint),
  sender: optional(text),
  isSequel: optional(fc.boolean()),
  isOfKey: optional(fc.boolean()),
});
const group = fc.record({
  id: invocationId,
  mode: fc.constantFrom("debounce", "batch", "join", "refuse", "replace", "next"),
  quietMs: optional(uint),
  maxWaitMs: optional(uint),
  itemsMax: optional(uint),
  items: optional(uint),
  parts: fc.array(uint, { maxLength: 3 }),
  isOfKey: optional(fc.boolean()),
  runId: optional(invocationId),
  isRefused: optional(fc.boolean()),
  isAwaited: optional(fc.boolean()),
  isSequel: optional(fc.boolean()),
});
const message = union<OutboxMessage>({
  ...streamMessages,
  "join-group": { targetId: invocationId, service: text, group, member, handler: optional(text) },
  "leave-group": { targetId: invocationId, member, result: optional(result), hasRun: fc.boolean() },
  "group-order": {
    targetId: invocationId,
    ticket: uint,
    homeId: invocationId,
    order: fc.constantFrom("run", "cancel", "replace"),
    priority: optional(uint),
  },
  invoke: { request, sink: optional(sink) },
  complete: {
    targetId: invocationId,
    completionId: uint,
    notificationType: fc.nat({ max: 0xffff }),
    result: notification,
    incarnation: uint,
    runId: optional(invocationId),
  },
  signal: { targetId: invocationId, signal, result: notification },
  kill: { targetId: invocationId, sparesSends: optional(fc.boolean()) },
  attach: { targetId: invocationId, sink, blocking: fc.boolean() },
  "answer-page": {
    targetId: invocationId,
    page: uint,
    target: optional(target),
    result: optional(result),
  },
  "continue-kill": {
    targetId: invocationId,
    incarnation: uint,
    from: uint,
    requestId: optional(fc.record({ epoch: uint, sequence: uint })),
    sparesSends: optional(fc.boolean()),
  },
  "drop-sleeps": { targetId: invocationId, incarnation: uint, page: uint },
  "release-lock": { targetId: invocationId, instance: text },
  "start-waiters": { targetId: invocationId },
  "ask-ticket": {
    targetId: invocationId,
    ticket: fc.record({
      nextLimit: optional(text),
      nextCost: optional(fc.array(fc.tuple(text, uint), { minLength: 1, maxLength: 2 })),
      isPlaceholder: optional(fc.boolean()),
      isYielded: optional(fc.boolean()),
      minCost: optional(fc.tuple(text, uint)),
      refusesWhenSpent: optional(fc.boolean()),
      mayOverspend: optional(fc.boolean()),
      invocationId,
      number: uint,
      path: text,
      priority: uint,
      slotLevels: uint,
      charge: units,
      kind: fc.constantFrom("new", "patient", "again"),
    }),
    isForced: fc.boolean(),
    wantsReceipt: fc.boolean(),
    isRepeated: fc.boolean(),
  },
  "report-ticket": {
    ...ofTicket,
    invocationId,
    path: text,
    hasStarted: fc.boolean(),
    ends: fc.boolean(),
    outcome: optional(
      union<TicketOutcome>({
        passed: {},
        failed: {},
        rejected: { word: text, delayMs: optional(uint) },
      }),
    ),
    settlements: list(fc.record({ grantedMs: uint, reserved: units, used: units })),
  },
  "grant-ticket": { ...ofTicket, path: text, grantedMs: uint },
  "queue-ticket": {
    ...ofTicket,
    isBehind: optional(fc.boolean()),
    lacks: optional(fc.tuple(text, uint)),
  },
  "refuse-ticket": {
    ...ofTicket,
    cause: fc.constantFrom("max-waiting", "dropped", "max-wait", "budget", "cost"),
    message: text,
    retryAfterMs: uint,
    budget: optional(
      fc.record({
        ...{ level: text, unit: text, amount: uint, left: uint, resetsAtMs: uint },
        per: fc.constantFrom("hour", "day", "month"),
      }),
    ),
  },
});
const requestId: fc.Arbitrary<RequestId> = fc.record({ epoch: uint, sequence: uint });
const deduplicationId = optional(text);
const operation = { invocationId, requestId: optional(requestId), deduplicationId };
const given = optional(fc.record({ index: fc.nat(), result }));
const pinChange = union<PinChange>({
  keep: {},
  unpin: {},
  move: {
    deploymentId,
    minProtocolVersion: fc.nat(),
    maxProtocolVersion: fc.nat(),
    lenient: fc.boolean(),
  },
});
const mutation: fc.Arbitrary<StateMutation> = fc.record({
  serviceType: fc.constantFrom("virtual-object", "workflow"),
  service: text,
  key: text,
  scope: optional(text),
  expectedVersion: optional(text),
  state: list(fc.tuple(text, payload)),
  waiter: optional(requestId),
});
const rule = union<PartitionRule>({
  limit: { pattern: text.filter((pattern) => !pattern.startsWith("#")), concurrency: uint },
  pause: { path: text.map((number) => `#${number}`) },
  event: {
    name: text,
    service: optional(text),
    handler: optional(text),
    onCompleted: fc.boolean(),
    onFailed: fc.boolean(),
    onPaused: optional(fc.boolean()),
    includesResult: fc.boolean(),
    destination: text,
    retentionMs: uint,
  },
  objects: {
    marksUnreadable: optional(fc.boolean()),
    service: text,
    expiresAfterMs: optional(uint),
    handler: optional(text),
    sources: list(text),
  },
  waits: {
    handlerLimits: list(fc.record({ service: text, handler: text, path: text })),
    released: list(text),
    limitScopes: optional(fc.record({ shared: list(text), scoped: list(text) })),
  },
  lineage: {},
});

const scheduleOperation = {
  scheduleId: invocationId,
  requestId: optional(requestId),
  deduplicationId,
};
const next = fc.record({ dueMs: uint, wakeMs: uint });
const later = list(fc.record({ dueMs: uint, untilMs: uint }));
const timing = union<ScheduleTiming>({
  cron: { expression: text, zone: text },
  interval: { everyMs: uint, offsetMs: uint },
  dates: { timesMs: list(uint) },
});
const backfill = fc.record({
  dueMs: uint,
  wakeMs: uint,
  endMs: uint,
  everyMs: uint,
  later,
  timing: optional(timing),
});
const callee = fc.record({
  target,
  retention,
  isReadPerCall: optional(fc.boolean()),
  readForMs: optional(uint),
  problem: optional(text),
});
const definition: fc.Arbitrary<ScheduleDefinition> = fc.record({
  name: text,
  set: optional(text),
  call: fc.record({
    service: text,
    handler: text,
    key: optional(text),
    scope: optional(text),
    limitKey: optional(text),
    headers: list(fc.tuple(text, text)),
    payload,
    dueMember: optional(text),
  }),
  timing,
  startMs: optional(uint),
  endMs: optional(uint),
  callsMax: optional(uint),
  jitterMs: uint,
  overlap: fc.constantFrom("skip", "queue-one", "queue-all", "cancel", "allow"),
  catchUp: fc.constantFrom("none", "last", "all"),
  catchUpWindowMs: uint,
  failuresMax: uint,
});
const missed = fc.record({ dueMs: uint, untilMs: uint });
const scheduleTurn: fc.Arbitrary<ScheduleWakeUp> = fc.record({
  scheduleId: invocationId,
  incarnation: uint,
  wakeMs: uint,
  callee: optional(callee),
  firings: list(fc.record({ dueMs: uint, cause: fc.constantFrom("time", "backfill", "trigger") })),
  missed: optional(missed),
  next: optional(next),
  backfill: optional(backfill),
  revision: optional(uint),
  startsWaiting: optional(fc.boolean()),
  gaps: optional(list(fc.record({ dueMs: uint, untilMs: uint }))),
});

const producer = { subscriptionId: text, epoch: uint };
const changeSink = fc.record({
  name: text,
  position: fc.record({ number: uint, mark: uint }),
  plannedUpTo: optional(uint),
});

const tendStep = union<CatalogueStep>({
  "follow-rules": {},
  pass: { service: text, number: uint, instances: list(text), after: optional(text) },
  expire: {
    service: text,
    due: list(
      fc.record({ timeMs: uint, instance: text, callId: optional(invocationId), flow: callFlow }),
    ),
    callee: optional(fc.record({ handler: text, retention })),
  },
});

const commands: Cases<Command> = {
  ingest: {
    ...producer,
    stream: text,
    generation: uint,
    calls: list(fc.record({ offset: uint, request })),
    floor: optional(uint),
    requestId: optional(requestId),
  },
  "list-producers": {
    epoch: uint,
    producers: list(fc.record(producer)),
    requestId: optional(requestId),
  },
  invoke: {
    request,
    requestId: optional(requestId),
    mode: fc.constantFrom("call", "send"),
    isFresh: optional(fc.boolean()),
    submission: optional(fc.string()),
  },
  "attempt-event": { invocationId, token: uint, events: list(attemptEvent) },
  "fire-timers": { timers: list(timer) },
  "sweep-timers": {
    timers: list(fc.record({ kind: fc.constant("sleep" as const), ...sleep })),
    upToMs: uint,
  },
  deliver: {
    producer: uint,
    items: list(fc.record({ sequence: uint, message })),
    cut: optional(uint),
  },
  "truncate-outbox": { upTo: uint, cut: optional(uint) },
  "attach-invocation": { invocationId, requestId },
  "append-signal": {
    ...operation,
    signal,
    result: notification,
    ifOpen: optional(fc.boolean()),
    checkedLength: optional(uint),
  },
  "cancel-invocation": operation,
  "kill-invocation": operation,
  "pause-invocation": { ...operation, afterStep: optional(fc.boolean()) },
  "resume-invocation": { ...operation, pinChange, given },
  "restart-invocation": {
    ...operation,
    newInvocationId: invocationId,
    ...{ from: fc.nat(), once: optional(fc.boolean()) },
    pinChange,
    retention,
    input: optional(fc.uint8Array()),
    flow: callFlow,
    writers: optional(fc.array(streamRequest, { minLength: 1, maxLength: 2 })),
    given,
  },
  "purge-invocation": operation,
  "purge-journal": operation,
  "purge-expired": { expiries: list(expiry) },
  "patch-state": {
    mutation,
    promisesOf: optional(invocationId),
    requestId: optional(requestId),
    deduplicationId,
  },
  "update-rules": { rules: list(rule) },
  "wake-limits": { idle: list(text), claimants: optional(ids), granted: optional(list(text)) },
  "change-level": {
    path: text,
    change: union<CommandOf<"change-level">["change"]>({
      open: {},
      "give-back": { amount: optional(fc.record({ unit: text, count: uint })) },
    }),
    requestId: optional(requestId),
    deduplicationId,
  },
  "review-claims": {
    reviewed: ids,
    held: ids,
    neverStarted: ids,
    passing: optional(fc.record({ invocationId, level: text })),
  },
  "renew-retries": { retries: list(fc.record({ invocationId, dueAtMs: uint })) },
  "rewind-times": {
    meters: optional(list(text)),
    schedules: optional(
      list(fc.record({ scheduleId: invocationId, revision: uint, next: optional(next) })),
    ),
    retries: optional(ids),
    leases: optional(ids),
  },
  "tend-objects": { step: tendStep },
  "check-digest": {
    slice: optional(
      fc.record({
        from: payload,
        bytesMax: uint,
        equalAtMs: optional(uint),
        difference: optional(text),
      }),
    ),
  },
  "import-rows": { rows: fc.subarray([...EVERY_ROW]), requestId: optional(requestId) },
  "write-streams": { ...streamBatch, requestId: optional(requestId) },
  "mark-cut": { cut: uint },
  "fire-schedules": { turns: list(scheduleTurn) },
  "put-schedule": {
    ...scheduleOperation,
    definition,
    next: optional(next),
    expected: optional(uint),
  },
  "change-schedule": {
    ...scheduleOperation,
    change: union<ScheduleChange>({
      delete: {},
      pause: { isJoint: optional(fc.boolean()) },
      resume: { next: optional(next), missed: optional(missed) },
      trigger: { callee: optional(callee) },
      backfill: { backfill },
    }),
  },
  "complete-promise": {
    ...operation,
    instance: fc.record({ service: text, key: text, scope: optional(text) }),
    promise: text,
    result,
    ifOpen: optional(fc.boolean()),
    checkedLength: optional(uint),
  },
  "configure-changes": {
    revision: uint,
    settings: optional(
      fc.record({
        feedId: uint,
        only: optional(fc.record({ services: fc.array(text) })),
        retentionMs: uint,
        bytesMax: uint,
      }),
    ),
    requestId: optional(requestId),
  },
  "move-change-sink": {
    feedId: uint,
    from: changeSink,
    to: changeSink,
    requestId: optional(requestId),
  },
  "append-audit": {
    source: fc.record({ nodeId: uint, run: text, batch: uint }),
    begun: fc.array(fc.record({ id: uint, text })),
    entries: fc.array(fc.record({ begunId: optional(uint), text })),
    keepFromMs: uint,
    bytesMax: uint,
    requestId: optional(requestId),
  },
};

describe("a record", () => {
  test.each(Object.keys(commands) as Command["kind"][])("of %s survives the log", async (kind) => {
    const fields = commands[kind] as Record<string, fc.Arbitrary<unknown>>;
    const record = fc.record({
      timeMs: uint,
      command: fc.record({ kind: fc.constant(kind), ...fields }) as fc.Arbitrary<unknown>,
    }) as fc.Arbitrary<Parameters<typeof encodeRecord>[0]>;

    await fc.assert(
      fc.property(record, (written) => {
        expect(decodeRecord(encodeRecord(written))).toEqual(written);
      }),
      { numRuns: 150 },
    );
  });

  test("that is cut short or damaged is an error, never a crash or a hang", async () => {
    const anyCommand = union<Command>(commands);
    const damaged = fc.tuple(fc.record({ timeMs: uint, command: anyCommand }), fc.nat(), fc.nat());

    await fc.assert(
      fc.property(damaged, ([written, where, byte]) => {
        const data = encodeRecord(written);
        const flipped = data.slice();
        flipped[where % data.length] = byte & 0xff;
        for (const source of [flipped, data.subarray(0, where % data.length)]) {
          try {
            decodeRecord(source);
          } catch (error) {
            expect((error as Error).name).toBe("WireFormatError");
          }
        }
      }),
      { numRuns: 500 },
    );
  });
});
