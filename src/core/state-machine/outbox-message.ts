import type {
  InvocationId,
  InvocationRequest,
  InvocationResult,
  InvocationTarget,
  NotificationResult,
  ResponseSink,
  SignalId,
} from "#core/model/index";
import type { RequestId } from "./command.ts";
import type { TicketMessage } from "./flow-control/tickets.ts";
import type { GroupMessage } from "./groups/group-row.ts";
import type { StreamMessage } from "./streams/handler-calls.ts";

/** A sink that is an entry of another invocation. */
export type InvocationSink = Extract<ResponseSink, { readonly kind: "invocation" }>;

/**
 * A message from one invocation to another, in any partition. Stored in the sender's outbox in the
 * same write as its cause; applied once at the receiver, by sequence.
 */
export type OutboxMessage =
  | GroupMessage
  | StreamMessage
  | {
      readonly kind: "invoke";
      readonly request: InvocationRequest;
      /** Undefined for one-way calls. */
      readonly sink: InvocationSink | undefined;
    }
  | {
      readonly kind: "complete";
      readonly targetId: InvocationId;
      readonly completionId: number;
      readonly notificationType: number;
      readonly result: NotificationResult;
      /** Run of the receiver that asked; 0 in messages of builds that did not note it. */
      readonly incarnation: number;
      /** As in the sink. */
      readonly runId?: InvocationId | undefined;
    }
  | {
      readonly kind: "signal";
      readonly targetId: InvocationId;
      readonly signal: SignalId;
      readonly result: NotificationResult;
    }
  | { readonly kind: "kill"; readonly targetId: InvocationId }
  | {
      readonly kind: "attach";
      readonly targetId: InvocationId;
      readonly sink: InvocationSink;
      /** False answers at once, with void when the target has not completed. */
      readonly blocking: boolean;
    }
  /** To itself: answers those whose sinks are on a page; `targetId` ended with the result. */
  | {
      readonly kind: "answer-page";
      readonly targetId: InvocationId;
      readonly page: number;
      /** What ended; undefined where only invocations wait. */
      readonly target: InvocationTarget | undefined;
      /** Undefined: they are forgotten, and told nothing. */
      readonly result: InvocationResult | undefined;
    }
  /** To itself: continues to kill an invocation with a long journal. */
  | {
      readonly kind: "continue-kill";
      readonly targetId: InvocationId;
      /** Run that is killed. */
      readonly incarnation: number;
      /** Journal entries below have been looked at. */
      readonly from: number;
      /** Waiting request of an operator; undefined if the kill follows from that of a caller. */
      readonly requestId: RequestId | undefined;
    }
  /** To itself: continues to pass a key to its next waiter; `targetId` held it and has ended. */
  | { readonly kind: "release-lock"; readonly targetId: InvocationId; readonly instance: string }
  /** To itself: starts more waiters of limits, including the receiver. */
  | { readonly kind: "start-waiters"; readonly targetId: InvocationId }
  | TicketMessage;

/** Invocation whose partition the message goes to. */
export function receiverOf(message: OutboxMessage): InvocationId {
  return message.kind === "invoke" ? message.request.id : message.targetId;
}
