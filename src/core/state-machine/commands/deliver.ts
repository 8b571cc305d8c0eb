import {
  CANCEL_SIGNAL,
  GROUP_RESULT_TYPE,
  type InvocationResult,
  isEventService,
  NOT_FOUND,
  NOTIFICATION_TYPES,
  type NotificationResult,
  SCHEDULE_RESULT_TYPE,
} from "#core/model/index";
import { acceptRequest, attachToInvocation } from "../accept-request.ts";
import { isForOtherRun } from "../awaited.ts";
import type { CommandOf } from "../command.ts";
import { releaseLock, startWaiters } from "../flow-control/admission.ts";
import { applyTicketMessage } from "../flow-control/ticket-responses.ts";
import { leaveGroup } from "../groups/coordinator.ts";
import { applyGroupInstruction, applyGroupResult } from "../groups/member.ts";
import { joinGroupInSourceOrder } from "../groups/record-order.ts";
import { send, sendResultToSink } from "../messages.ts";
import { appendNotification } from "../notifications.ts";
import { dropSleepPage } from "../open-sleeps.ts";
import { dropIfOfOtherOwner, isOfOtherOwner } from "../other-owner.ts";
import { type OutboxMessage, receiverIdOf } from "../outbox-message.ts";
import { finishScheduleRun } from "../schedules.ts";
import { dropSinkPage, respondToSinkPage } from "../sinks.ts";
import { applyStreamMessage, isStreamMessage } from "../streams/handler-calls.ts";
import type { Turn } from "../turn.ts";
import { cancel } from "./cancel-invocation.ts";
import { continueKill, kill } from "./kill-invocation.ts";

/**
 * Applies messages from another partition's outbox, and skips duplicates by their sequence numbers.
 */
export function applyDeliver(turn: Turn, command: CommandOf<"deliver">): void {
  const { producer, items } = command;
  let last = turn.state.deliveries.lastSequence(producer);
  const toStreams = items.filter(({ message }) => isStreamMessage(message));
  if (toStreams.length > 0)
    turn.state.streams.expect(toStreams.map(({ message }) => receiverIdOf(message)));
  for (const { sequence, message } of items) {
    if (sequence <= last) continue;
    applyOutboxMessage(turn, message);
    last = sequence;
  }
  turn.state.deliveries.setLastSequence(producer, last);
}

/** Applies one outbox message, from this partition or another. */
export function applyOutboxMessage(turn: Turn, message: OutboxMessage): void {
  switch (message.kind) {
    case "invoke":
      acceptRequest(turn, message.request, { sink: message.sink, submission: undefined });
      return;
    case "complete":
      applyComplete(turn, message);
      return;
    case "join-group":
      joinGroupInSourceOrder(turn, message);
      return;
    case "leave-group":
      leaveGroup(turn, message);
      return;
    case "group-order":
      applyGroupInstruction(turn, message);
      return;
    case "call-stream":
    case "leave-stream":
    case "wake-stream":
      applyStreamMessage(turn, message);
      return;
    case "signal": {
      const { targetId, signal, result } = message;
      if (dropIfOfOtherOwner(turn, message)) return;
      if (signal === CANCEL_SIGNAL) cancel(turn, targetId);
      else if (!isForOtherRun(turn.state, targetId, message)) {
        appendNotification(turn, targetId, { kind: "signal", signal, result });
      }
      return;
    }
    case "kill":
      if (!dropIfOfOtherOwner(turn, message)) killCallee(turn, message);
      return;
    case "attach":
      applyAttach(turn, message);
      return;
    case "answer-page": {
      const { targetId: invocationId, page, target, result } = message;
      if (result === undefined) dropSinkPage(turn, invocationId, page);
      else respondToSinkPage(turn, page, { invocationId, target, result });
      return;
    }
    case "continue-kill":
      continueKill(turn, message);
      return;
    case "drop-sleeps":
      dropSleepPage(turn, message);
      return;
    case "release-lock":
      if (turn.state.objects.lock(message.instance) === message.targetId) {
        releaseLock(turn, message.instance);
      }
      return;
    case "start-waiters":
      startWaiters(turn);
      return;
    default:
      applyTicketMessage(turn, message);
  }
}

function applyComplete(turn: Turn, message: OutboxMessage & { readonly kind: "complete" }): void {
  const { targetId, completionId, notificationType: type, result, incarnation } = message;
  const kind = "completion";
  if (type === SCHEDULE_RESULT_TYPE) finishScheduleRun(turn, message);
  else if (type === GROUP_RESULT_TYPE) applyGroupResult(turn, message);
  else appendNotification(turn, targetId, { kind, type, completionId, result, incarnation });
}

/**
 * Kills a callee, unless it delivers an event. An event reports what has happened, so it outlives
 * its sender.
 */
function killCallee(turn: Turn, message: OutboxMessage & { readonly kind: "kill" }): void {
  const { targetId, sparesSends } = message;
  const service = turn.state.invocations.get(targetId)?.metadata.target.service;
  if (service !== undefined && isEventService(service)) return;
  kill(turn, targetId, { requestId: undefined, sparesSends });
}

function applyAttach(turn: Turn, message: OutboxMessage & { readonly kind: "attach" }): void {
  const { targetId, sink, blocking } = message;
  const status = turn.state.invocations.get(targetId);
  if (status === undefined || isOfOtherOwner(status, message)) {
    const result: InvocationResult = { kind: "failure", failure: NOT_FOUND };
    sendResultToSink(turn, sink, { invocationId: targetId, target: undefined, result });
    return;
  }
  if (blocking) {
    attachToInvocation(turn, { id: targetId, status, sink });
    return;
  }
  const result: NotificationResult = status.kind === "completed" ? status.result : { kind: "void" };
  send(turn, {
    kind: "complete",
    targetId: sink.invocationId,
    completionId: sink.completionId,
    notificationType: NOTIFICATION_TYPES.getInvocationOutput,
    result,
    incarnation: sink.incarnation,
  });
}
