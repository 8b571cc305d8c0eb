import type {
  InvocationId,
  InvocationResult,
  InvocationTarget,
  ResponseSink,
} from "#core/model/index";
import type { RequestId } from "./command.ts";
import { type OutboxMessage, receiverIdOf } from "./outbox-message.ts";
import type { PartitionReply } from "./partition-reply.ts";
import type { Turn } from "./turn.ts";

/**
 * Sends a message to another invocation: through the outbox, or directly after this command when
 * the receiver lives in the same partition.
 */
export function send(turn: Turn, message: OutboxMessage): void {
  if (turn.state.isLocal(receiverIdOf(message))) turn.loopback.push(message);
  else sendThroughOutbox(turn, message);
}

/**
 * Sends a message through the outbox even if the receiver is local. Use it for work of unbounded
 * size, such as a tree of callees: each record then does bounded work, and the outbox survives a
 * change of leader.
 */
export function sendThroughOutbox(turn: Turn, message: OutboxMessage): void {
  const sequence = turn.state.outbox.add(message);
  turn.effects.push({ kind: "enqueue-outbox", sequence, message });
}

/** An invocation's result, as it is sent to waiting callers. */
export interface ResultForSinks {
  readonly invocationId: InvocationId;
  /** The invocation's target, or undefined if there is no such invocation. */
  readonly target: InvocationTarget | undefined;
  readonly result: InvocationResult;
  readonly isRefused?: boolean | undefined;
}

/** Sends the result of an invocation to one waiting caller, or to a page of them. */
export function sendResultToSink(turn: Turn, sink: ResponseSink, from: ResultForSinks): void {
  if (sink.kind === "page") {
    const { invocationId: targetId, target, result } = from;
    sendThroughOutbox(turn, { kind: "answer-page", targetId, page: sink.page, target, result });
    return;
  }
  if (sink.kind === "invocation") {
    send(turn, {
      kind: "complete",
      targetId: sink.invocationId,
      completionId: sink.completionId,
      notificationType: sink.notificationType,
      result: from.result,
      incarnation: sink.incarnation,
      runId: sink.runId,
    });
    return;
  }
  reply(turn, sink, {
    kind: "result",
    invocationId: from.invocationId,
    target: from.target,
    result: from.result,
    expiresAtMs: undefined,
    ...(from.isRefused === true && { isRefused: true }),
  });
}

/** Replies to the request of a client or operator, if one is waiting. */
export function reply(turn: Turn, requestId: RequestId | undefined, content: PartitionReply): void {
  if (requestId === undefined) return;
  const { epoch, sequence } = requestId;
  turn.effects.push({ kind: "reply", requestId: { epoch, sequence }, reply: content });
}
