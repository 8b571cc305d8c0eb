import type { CallFlow, InvocationId, InvocationRequest, ResolvedCall } from "#core/model/index";
import { isEventService, NOTIFICATION_TYPES } from "#core/model/index";
import { eventIdOf } from "../event-rules.ts";
import { markSingletonSelfCall } from "../groups/member.ts";
import { keepsLineages, lineageOf, lineageOfCallee } from "../lineage.ts";
import { send } from "../messages.ts";
import type { Turn } from "../turn.ts";
import type { CommandIssuer, JournalCommandOf } from "./issuer.ts";

/** Calls another handler; its result completes the command later. */
export function applyCall(
  turn: Turn,
  issuer: CommandIssuer,
  { call, invocationIdCompletionId, completionId }: JournalCommandOf<"call">,
): void {
  const request = requestOf(turn, issuer, call, undefined);
  announceCallee(issuer, request.id, invocationIdCompletionId);
  send(turn, {
    kind: "invoke",
    request,
    sink: {
      kind: "invocation",
      invocationId: issuer.id,
      completionId,
      notificationType: NOTIFICATION_TYPES.call,
      incarnation: issuer.status.metadata.incarnation,
    },
  });
}

/** Sends a one-way call, immediately or delayed. The caller gets only the callee's id. */
export function applyOneWayCall(
  turn: Turn,
  issuer: CommandIssuer,
  { call, invocationIdCompletionId, invokeTimeMs }: JournalCommandOf<"one-way-call">,
): void {
  const executionTimeMs = invokeTimeMs > turn.nowMs ? invokeTimeMs : undefined;
  const made = requestOf(turn, issuer, call, executionTimeMs);
  const request = markSingletonSelfCall(turn, made, issuer.status.metadata);
  announceCallee(issuer, request.id, invocationIdCompletionId);
  send(turn, { kind: "invoke", request, sink: undefined });
}

/** Starts the `onFailure` of a job. The journal has no entry for it, so no replay expects one. */
export function startOnFailure(turn: Turn, issuer: CommandIssuer, call: ResolvedCall): void {
  send(turn, {
    kind: "invoke",
    request: requestOf(turn, issuer, call, undefined),
    sink: undefined,
  });
}

function announceCallee(
  { draft }: CommandIssuer,
  calleeId: InvocationId,
  completionId: number,
): void {
  draft.appendCompletion(NOTIFICATION_TYPES.callInvocationId, completionId, {
    kind: "invocation-id",
    invocationId: calleeId,
  });
}

function requestOf(
  turn: Turn,
  { id, status, draft }: CommandIssuer,
  call: ResolvedCall,
  executionTimeMs: number | undefined,
): InvocationRequest {
  const { target, traceParent, flow } = status.metadata;
  const origin = keepsLineages(turn.state)
    ? `${lineageOf(id, status.metadata)}/${draft.position().commandCount}`
    : undefined;
  const isEvent = origin !== undefined && isEventService(call.target.service);
  return {
    id: isEvent && call.idempotencyKey === undefined ? eventIdOf(origin, call) : call.calleeId,
    target: call.target,
    headers: call.headers,
    payload: call.payload,
    idempotencyKey: call.idempotencyKey,
    limitKey: call.limitKey,
    executionTimeMs,
    retention: call.retention,
    invokedBy: { kind: "service", invocationId: id, target, ...(call.side && { side: call.side }) },
    traceParent: call.traceParent ?? traceParent,
    lineage: origin === undefined || isEvent ? undefined : lineageOfCallee(origin),
    flow: withPriority(call.flow, flow?.priority),
  };
}

/** A callee that sets no priority inherits its caller's. */
function withPriority(
  flow: CallFlow | undefined,
  priority: number | undefined,
): CallFlow | undefined {
  if (priority === undefined || flow?.priority !== undefined) return flow;
  return { cost: [], ...flow, priority };
}
