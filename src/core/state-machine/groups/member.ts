/** What the partition of a call does for its group. */
import { assertPresent } from "#base/assert";
import {
  CANCELED,
  type CallGroup,
  decodeInputPayload,
  type InboxedStatus,
  type InvocationId,
  type InvocationMetadata,
  type InvocationRequest,
  type InvocationResult,
  type InvocationStatus,
  KILLED,
} from "#core/model/index";
import { cancel } from "../commands/cancel-invocation.ts";
import { completeUnstarted, completeWithShared } from "../completion.ts";
import { admit, type Candidate } from "../flow-control/admission.ts";
import { send, sendLater } from "../messages.ts";
import type { OutboxMessage } from "../outbox-message.ts";
import type { Turn } from "../turn.ts";
import { type GroupMessage, REFUSED } from "./group-row.ts";

/** Lets a call in whose time has come: through its group, if it has one. */
export function enter(turn: Turn, candidate: Candidate): void {
  const group = candidate.metadata.flow?.group;
  if (group === undefined) admit(turn, candidate);
  else if (group.parts.length === 0) join(turn, candidate, group);
  else admit(turn, seated(candidate, { homeId: group.id, ticket: 0 }));
}

function join(turn: Turn, candidate: Candidate, group: CallGroup): void {
  const ticket = turn.state.nextSequence();
  const { id, metadata, sinks, resumed } = seated(candidate, { homeId: group.id, ticket });
  turn.state.invocations.put(id, {
    kind: "inboxed",
    metadata,
    sinks,
    modifiedAtMs: turn.nowMs,
    inboxedAtMs: turn.nowMs,
    queue: { kind: "group", sequence: ticket },
    resumed,
  });
  const call = group.items === undefined ? undefined : callOf(turn, id, metadata);
  const { service } = metadata.target;
  const isRecord = metadata.invokedBy.kind === "subscription" || undefined;
  const member = { id, ticket, call, isRecord };
  send(turn, { kind: "join-group", targetId: group.id, service, group, member });
}

function seated(candidate: Candidate, seat: InvocationMetadata["seat"]): Candidate {
  return { ...candidate, metadata: { ...candidate.metadata, seat } };
}

/** What a batch takes of a call. */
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
    invokedBy:
      invokedBy.kind === "subscription" ? invokedBy : { kind: "service", invocationId: id, target },
    traceParent,
    flow,
  };
}

/**
 * The metadata of a restart. A singleton stays one; of a debounce or batch, the operator has asked
 * for just this input.
 */
export function forRestart(metadata: InvocationMetadata): InvocationMetadata {
  const { flow } = metadata;
  if (flow?.group === undefined) return metadata;
  const isSingleton = flow.group.mode !== "debounce" && flow.group.mode !== "batch";
  return { ...metadata, seat: undefined, flow: isSingleton ? flow : { ...flow, group: undefined } };
}

/** Runs or cancels a call, as its group has decided. Either order may come more than once. */
export function obey(turn: Turn, message: GroupMessage & { readonly kind: "group-order" }): void {
  const { targetId: id, ticket, homeId, order } = message;
  const status = turn.state.invocations.get(id);
  if (status?.metadata.seat?.ticket !== ticket || status.kind === "completed") {
    // Not in this record: the next call that the group chooses may be gone as well.
    const member = { id, ticket };
    sendLater(turn, {
      kind: "leave-group",
      targetId: homeId,
      member,
      result: undefined,
      hasRun: false,
    });
  } else if (order === "cancel") {
    cancel(turn, id);
  } else if (waitsInGroup(status)) {
    const { metadata, sinks, resumed, inboxedAtMs } = status;
    admit(turn, seated({ id, metadata, sinks, resumed, inboxedAtMs }, { homeId, ticket }));
  }
}

/** Ends a waiting call with what its group has sent. */
export function takeResult(
  turn: Turn,
  message: OutboxMessage & { readonly kind: "complete" },
): void {
  const { targetId: id, incarnation: ticket, completionId } = message;
  const status = turn.state.invocations.get(id);
  if (!waitsInGroup(status) || status.queue.sequence !== ticket) return;
  // The group has forgotten it, and needs no report.
  const left = { ...status, metadata: { ...status.metadata, seat: undefined } };
  const end = completionId === REFUSED ? completeUnstarted : completeWithShared;
  end(turn, id, left, message.result as InvocationResult);
}

/** Tells the group of a call, if it has one, that the call has ended. */
export function reportEnd(
  turn: Turn,
  id: InvocationId,
  { seat, flow }: InvocationMetadata,
  { result, hasRun }: { readonly result: InvocationResult; readonly hasRun: boolean },
): void {
  if (seat === undefined) return;
  const isStopped =
    result.kind === "failure" && (result.failure === CANCELED || result.failure === KILLED);
  // A call that is stopped before it runs takes no other with it, unless it is their batch.
  const isShared = hasRun || !isStopped || (flow?.group?.parts.length ?? 0) > 0;
  send(turn, {
    kind: "leave-group",
    targetId: seat.homeId,
    member: { id, ticket: seat.ticket },
    result: isShared ? result : undefined,
    hasRun,
  });
}

function waitsInGroup(status: InvocationStatus | undefined): status is InboxedStatus {
  return status?.kind === "inboxed" && status.queue.kind === "group";
}
