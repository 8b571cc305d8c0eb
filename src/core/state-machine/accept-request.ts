import {
  COMMAND_TYPES,
  type CompletedStatus,
  encodeInput,
  failureOf,
  type InvocationId,
  type InvocationMetadata,
  type InvocationRequest,
  type InvocationStatus,
  isWorkflowRun,
  resultExpiresAtMs,
  WORKFLOW_ALREADY_INVOKED,
} from "#core/model/index";
import { isKeyOfOtherOwner } from "#core/model/security/tenant-of-call";
import { leavesKeyFree, purgeResult, wasRefused } from "./completion.ts";
import { senderScopeOf } from "./event-rules.ts";
import { admitOrJoinGroup } from "./groups/member.ts";
import { skipDuplicateRecord } from "./groups/record-order.ts";
import { countsJournalBytes } from "./journal-draft.ts";
import { lineageOfRequest } from "./lineage.ts";
import { reply, sendResultToSink } from "./messages.ts";
import { refuseTakenKey } from "./other-owner.ts";
import type { PartitionReply } from "./partition-reply.ts";
import { rememberJoinedRequest } from "./repeated-request.ts";
import { addSink, type DirectSink } from "./sinks.ts";
import type { Turn } from "./turn.ts";

/** Says whether a request created a new invocation or found an existing one. */
export interface Acceptance {
  readonly status: "accepted" | "previously-accepted";
  readonly executionTimeMs: number | undefined;
}

/** The caller of an invocation. */
export interface Requester {
  /** The waiting caller that gets the result. Undefined if no caller waits. */
  readonly sink: DirectSink | undefined;
  /** The waiting client of a send, which gets only a refusal. */
  readonly sender?: DirectSink | undefined;
  /**
   * Identifies the client request, and is equal in all its retries. Undefined for calls from
   * handlers and schedules.
   */
  readonly submission: string | undefined;
  readonly isExpiry?: true | undefined;
}

/**
 * Creates the invocation of a request, or joins the existing one with its id. Returns undefined if
 * that belongs to another owner, and the request is refused.
 */
export function acceptRequest(
  turn: Turn,
  request: InvocationRequest,
  { sink, sender, submission, isExpiry }: Requester,
): Acceptance | undefined {
  const existing = turn.state.invocations.get(request.id);
  if (existing !== undefined && isKeyOfOtherOwner(request, existing.metadata)) {
    refuseTakenKey(turn, request, { existing, sink: sink ?? sender });
    skipDuplicateRecord(turn, request);
    return undefined;
  }
  const isOwn = submission !== undefined && existing?.metadata.submission === submission;
  // A retry of a refused request normally gets the stored refusal. An ingested record is admitted
  // anew instead, since its sender would take the "duplicate" reply for an acknowledgement.
  const isNewTry = !isOwn || request.flow?.refusable !== undefined;
  if (existing?.kind === "completed" && leavesKeyFree(request.id, existing) && isNewTry) {
    // A refused call does not use up its idempotency key or workflow key, so remove it and accept
    // the new request.
    purgeResult(turn, request.id, existing);
  } else if (existing !== undefined) {
    if (!isOwn) rememberJoinedRequest(turn, request.id, submission);
    skipDuplicateRecord(turn, request);
    if (sink !== undefined) joinExisting(turn, { request, existing, sink, isOwn });
    const { executionTimeMs } = existing.metadata;
    return { status: isOwn ? "accepted" : "previously-accepted", executionTimeMs };
  }

  const { id, executionTimeMs } = request;
  const body = encodeInput(request.headers, request.payload);
  const inputBytes = countsJournalBytes(turn) ? body.length : undefined;
  const own = metadataOf(turn, request, { submission, isExpiry, inputBytes });
  // The handler that the removed call has refused still has this id in its journal.
  const metadata = existing?.metadata.hasRefusedBackend ? { ...own, hasRefusedBackend: true } : own;
  const sinks = sink === undefined ? [] : [sink];
  turn.state.journals.create(id);
  turn.state.journals.append(id, 0, { type: COMMAND_TYPES.input, body, appendedAtMs: turn.nowMs });
  if (executionTimeMs !== undefined && executionTimeMs > turn.nowMs) {
    const modifiedAtMs = turn.nowMs;
    turn.state.invocations.put(id, { kind: "scheduled", metadata, sinks, modifiedAtMs });
    const timer = { kind: "start", timeMs: executionTimeMs, invocationId: id } as const;
    turn.state.timers.add(timer);
    turn.effects.push({ kind: "set-timer", timer });
  } else {
    admitOrJoinGroup(turn, { id, metadata, sinks, resumed: undefined, inboxedAtMs: undefined });
  }
  return { status: "accepted", executionTimeMs };
}

function metadataOf(
  turn: Turn,
  request: InvocationRequest,
  {
    submission,
    isExpiry,
    inputBytes,
  }: Omit<Requester, "sink"> & Pick<InvocationMetadata, "inputBytes">,
): InvocationMetadata {
  return {
    target: request.target,
    idempotencyKey: request.idempotencyKey,
    limitKey: request.limitKey,
    retention: request.retention,
    invokedBy: request.invokedBy,
    traceParent: request.traceParent,
    restartedFrom: undefined,
    createdAtMs: turn.nowMs,
    incarnation: turn.logIndex,
    randomSeed: undefined,
    checkedCommands: undefined,
    executionTimeMs: request.executionTimeMs,
    submission,
    lineage: lineageOfRequest(turn, request),
    senderScope: senderScopeOf(turn, request),
    inputBytes,
    flow: request.flow,
    hasClaims: undefined,
    seat: undefined,
    streams: undefined,
    isExpiry,
  };
}

function joinExisting(
  turn: Turn,
  {
    request,
    existing,
    sink,
    isOwn,
  }: {
    readonly request: InvocationRequest;
    readonly existing: InvocationStatus;
    readonly sink: DirectSink;
    /** True if this request is a retry of the request that created the invocation. */
    readonly isOwn: boolean;
  },
): void {
  if (isWorkflowRun(request.target) && !isOwn) {
    const { code, message } = WORKFLOW_ALREADY_INVOKED;
    const result = { kind: "failure", failure: failureOf(code, message) } as const;
    sendResultToSink(turn, sink, { invocationId: request.id, target: request.target, result });
    return;
  }
  attachToInvocation(turn, { id: request.id, status: existing, sink });
}

/** Replies with the stored result, or adds the caller to the invocation's sinks. */
export function attachToInvocation(
  turn: Turn,
  {
    id,
    status,
    sink,
  }: {
    readonly id: InvocationRequest["id"];
    readonly status: InvocationStatus;
    readonly sink: DirectSink;
  },
): void {
  if (status.kind !== "completed") {
    turn.state.invocations.put(id, { ...status, sinks: addSink(turn, status.sinks, sink) });
    return;
  }
  const { result, metadata } = status;
  if (sink.kind === "invocation") {
    sendResultToSink(turn, sink, { invocationId: id, target: metadata.target, result });
    return;
  }
  reply(turn, sink, storedResultReply(id, status));
}

/** Returns the reply to a client that asks for the result of a completed invocation. */
export function storedResultReply(id: InvocationId, status: CompletedStatus): PartitionReply {
  const { result, metadata } = status;
  const stored = { target: metadata.target, result, expiresAtMs: resultExpiresAtMs(status) };
  const refusal = wasRefused(status) && { isRefused: true };
  return { kind: "result", invocationId: id, ...stored, ...refusal };
}
