/**
 * The member's side of the group protocol, in the call's own partition: the call joins, follows the
 * coordinator's orders or receives a result, and reports its end.
 */
import { assertPresent } from "#base/assert";
import {
  CANCELED,
  type CallFlow,
  type CallGroup,
  decodeInputPayload,
  type InboxedStatus,
  type InvocationId,
  type InvocationMetadata,
  type InvocationRequest,
  type InvocationResult,
  type InvocationStatus,
  isExclusive,
  isSourceRecord,
  KILLED,
} from "#core/model/index";
import { cancel } from "../commands/cancel-invocation.ts";
import { completeRefused, completeUnstarted, completeWithGroupResult } from "../completion.ts";
import { type AdmissionCandidate, admit } from "../flow-control/admission.ts";
import { hasWaitsFeature } from "../flow-control/wait-rule.ts";
import { send, sendThroughOutbox } from "../messages.ts";
import type { OutboxMessage } from "../outbox-message.ts";
import type { Turn } from "../turn.ts";
import { joinGroup } from "./coordinator.ts";
import { type GroupInstruction, type GroupMember, REFUSED_COMPLETION_ID } from "./group-row.ts";
import {
  addOpenGroupToKey,
  countGroupedCall,
  flushEarlierGroups,
  senderIdOf,
  uncountGroupedCall,
} from "./grouped-calls.ts";
import { cancelReplaced } from "./replacement.ts";

const OF_NEW_CALL = {
  isAwaited: undefined,
  isSequel: undefined,
  runId: undefined,
  isRefused: undefined,
};

/**
 * Admits a call whose start time has come. A call of a debounce, batch or singleton joins its group
 * first.
 */
export function admitOrJoinGroup(turn: Turn, candidate: AdmissionCandidate): void {
  const { metadata } = candidate;
  const group = metadata.flow?.group;
  if (group !== undefined && group.parts.length > 0) {
    admit(turn, withMembership(candidate, { homeId: group.id, ticket: 0 }));
    return;
  }
  // A new exclusive call first makes the key's waiting groups run. A restart does not, since its
  // input is older than theirs.
  const isLater = isExclusive(metadata.target) && metadata.invokedBy.kind !== "restart-as-new";
  if (isLater) flushEarlierGroups(turn, metadata);
  if (group === undefined) admit(turn, candidate);
  else join(turn, candidate, group);
}

function join(turn: Turn, candidate: AdmissionCandidate, given: CallGroup): void {
  const { service, handler, serviceType } = candidate.metadata.target;
  const isFormat6 = given.isOfKey === true || hasWaitsFeature(turn.state);
  const group = isFormat6 && candidate.sinks.length > 0 ? { ...given, isAwaited: true } : given;
  const isCounted = (isFormat6 && serviceType === "virtual-object") || undefined;
  const ticket = turn.state.nextSequence();
  const seat = { homeId: group.id, ticket, isCounted };
  const { id, sinks, resumed } = candidate;
  const metadata = {
    ...withGroupFields(candidate.metadata, { ...group, position: undefined }),
    seat,
  };
  turn.state.invocations.put(id, {
    kind: "inboxed",
    metadata,
    sinks,
    modifiedAtMs: turn.nowMs,
    inboxedAtMs: turn.nowMs,
    queue: { kind: "group", sequence: ticket },
    resumed,
  });
  if (isCounted) countGroupedCall(turn, metadata.target);
  const member: GroupMember = {
    id,
    ticket,
    call: group.items === undefined ? undefined : callOf(turn, id, metadata),
    isRecord: isSourceRecord(metadata) || undefined,
    isOfTenant: metadata.flow?.tenant !== undefined || undefined,
    ...(isFormat6 && {
      priority: metadata.flow?.priority,
      sender: senderIdOf(metadata),
      isOfKey: group.isOfKey,
    }),
  };
  const joining = { kind: "join-group", targetId: group.id, service, group, member } as const;
  const message = isFormat6 ? { ...joining, handler } : joining;
  if (group.isOfKey === true) {
    // Join immediately, so that the next call in this log record finds this call in the key's
    // group.
    joinGroup(turn, message);
    addOpenGroupToKey(turn, metadata.target, group.id);
  } else {
    send(turn, message);
  }
}

function withMembership(
  candidate: AdmissionCandidate,
  seat: InvocationMetadata["seat"],
): AdmissionCandidate {
  return { ...candidate, metadata: { ...candidate.metadata, seat } };
}

/** Builds the request that a call contributes to a batch. */
function callOf(turn: Turn, id: InvocationId, metadata: InvocationMetadata): InvocationRequest {
  const { target, limitKey, retention, traceParent, flow, invokedBy } = metadata;
  const input = assertPresent(turn.state.journals.index(id).entry(0), "a call has its input");
  return {
    id,
    target,
    headers: [],
    payload: new Uint8Array(decodeInputPayload(input.body)),
    idempotencyKey: undefined,
    limitKey,
    executionTimeMs: undefined,
    retention,
    invokedBy: isSourceRecord(metadata) ? invokedBy : { kind: "service", invocationId: id, target },
    traceParent,
    flow,
  };
}

/**
 * Returns the metadata for a restart. A singleton's call stays in its group. A call of a debounce
 * or batch leaves its group, since the operator wants to run exactly this input.
 */
export function groupMetadataForRestart(metadata: InvocationMetadata): InvocationMetadata {
  const { flow } = metadata;
  if (flow?.group === undefined) return metadata;
  const isSingleton = flow.group.mode !== "debounce" && flow.group.mode !== "batch";
  const group = isSingleton ? { ...flow.group, ...OF_NEW_CALL } : undefined;
  return { ...metadata, seat: undefined, flow: { ...flow, group } };
}

/** Returns a call with changed group fields. A call without a group is returned unchanged. */
export function withGroupFields<Call extends { readonly flow?: CallFlow | undefined }>(
  call: Call,
  change: Partial<CallGroup>,
): Call {
  const { flow } = call;
  return flow?.group ? { ...call, flow: { ...flow, group: { ...flow.group, ...change } } } : call;
}

/**
 * Marks a call that a singleton sends to itself without a delay as a sequel, which gets its own
 * run. The mark is needed since the call may reach the group after its sender has ended.
 */
export function markSingletonSelfCall(
  { state }: Turn,
  request: InvocationRequest,
  sender: InvocationMetadata,
): InvocationRequest {
  const id = request.flow?.group?.id;
  const isOwn = id !== undefined && id === sender.flow?.group?.id && hasWaitsFeature(state);
  const isSequel = isOwn && request.executionTimeMs === undefined;
  return isSequel ? withGroupFields(request, { isSequel }) : request;
}

/** Runs or cancels a call, as its group has ordered. An order may arrive more than once. */
export function applyGroupInstruction(turn: Turn, message: GroupInstruction): void {
  const { targetId: id, ticket, homeId: groupId, order, priority } = message;
  const status = turn.state.invocations.get(id);
  if (status?.metadata.seat?.ticket !== ticket || status.kind === "completed") {
    // The call has already ended, so report that to its group. Use a later log record, which bounds
    // the work: the next call that the group chooses may have ended too.
    const member = { id, ticket };
    sendThroughOutbox(turn, {
      kind: "leave-group",
      targetId: groupId,
      member,
      result: undefined,
      hasRun: false,
    });
  } else if (order === "cancel") {
    cancel(turn, id);
  } else if (order === "replace") {
    cancelReplaced(turn, id, status);
  } else if (waitsInGroup(status)) {
    const { sinks, resumed, inboxedAtMs } = status;
    let { metadata } = status;
    uncountGroupedCall(turn, metadata);
    if (priority !== undefined)
      metadata = { ...metadata, flow: { cost: [], ...metadata.flow, priority } };
    admit(
      turn,
      withMembership({ id, metadata, sinks, resumed, inboxedAtMs }, { homeId: groupId, ticket }),
    );
  }
}

/** Ends a waiting call with the result that its group has sent. */
export function applyGroupResult(
  turn: Turn,
  message: OutboxMessage & { readonly kind: "complete" },
): void {
  const { targetId: id, incarnation: ticket, completionId, runId } = message;
  const status = turn.state.invocations.get(id);
  if (!waitsInGroup(status) || status.queue.sequence !== ticket) return;
  uncountGroupedCall(turn, status.metadata);
  // The group has already removed the call, so the call must not report its end.
  const left = {
    ...status,
    metadata: { ...withGroupFields(status.metadata, { runId }), seat: undefined },
  };
  const result = message.result as InvocationResult;
  const isFinal = completionId !== REFUSED_COMPLETION_ID || isServedRecord(status.metadata);
  if (isFinal) completeWithGroupResult(turn, id, left, result);
  else if (hasWaitsFeature(turn.state)) completeRefused(turn, id, left, result);
  else completeUnstarted(turn, id, left, result);
}

/**
 * Returns whether a call is an ingested record for a singleton in mode `next` or `join`. If the
 * full singleton drops it, another run still does its work. A redelivery must then count as a
 * duplicate, or it would run after newer records.
 */
function isServedRecord(metadata: InvocationMetadata): boolean {
  const { group, refusable } = metadata.flow ?? {};
  const isServed = group?.mode === "next" || group?.mode === "join";
  // The field `refusable` is set only on ingested records, and only from data format 6 on.
  return isServed && refusable !== undefined && isSourceRecord(metadata);
}

/** Notifies a call's group, if it has one, that the call has ended. */
export function reportEndToGroup(
  turn: Turn,
  id: InvocationId,
  metadata: InvocationMetadata,
  { result, hasRun }: { readonly result: InvocationResult; readonly hasRun: boolean },
): void {
  const { seat, flow } = metadata;
  if (seat === undefined) return;
  const isStopped =
    result.kind === "failure" && (result.failure === CANCELED || result.failure === KILLED);
  // If a call is cancelled or killed before it runs, the group's other calls do not share that
  // failure. A batch invocation is the exception.
  const isShared = hasRun || !isStopped || (flow?.group?.parts.length ?? 0) > 0;
  // Report a cancelled or killed batch as having run. Its calls then do not count as refused, so a
  // client's retry does not run them again.
  const isFinal = isStopped && isShared && hasWaitsFeature(turn.state);
  const mayBeHeld = !isShared && flow?.refusable !== undefined;
  send(turn, {
    kind: "leave-group",
    targetId: seat.homeId,
    member: { id, ticket: seat.ticket, ...(mayBeHeld && { isRecord: true }) },
    result: isShared ? result : undefined,
    hasRun: hasRun || isFinal,
  });
}

function waitsInGroup(status: InvocationStatus | undefined): status is InboxedStatus {
  return status?.kind === "inboxed" && status.queue.kind === "group";
}
