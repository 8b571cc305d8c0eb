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

/** A sink that is a journal entry of another invocation. */
export type InvocationSink = Extract<ResponseSink, { readonly kind: "invocation" }>;

/**
 * A message from one invocation to another, in any partition. It is stored in the sender's outbox
 * in the same write as its cause. The receiver applies it once, using its sequence number.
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
      /**
       * The incarnation of the receiver that requested the result. It is 0 in messages from
       * versions that did not store it.
       */
      readonly incarnation: number;
      /** The sink's `runId`: the invocation whose result a call in a group gets. */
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
      /** If false, the target responds immediately, with void if it has not completed. */
      readonly blocking: boolean;
    }
  /** A partition's message to itself: send the result of `targetId` to the sinks on a page. */
  | {
      readonly kind: "answer-page";
      readonly targetId: InvocationId;
      readonly page: number;
      /**
       * The target of the ended invocation. Undefined if only invocations wait, which do not need
       * it.
       */
      readonly target: InvocationTarget | undefined;
      /** If undefined, the sinks are dropped without a response. */
      readonly result: InvocationResult | undefined;
    }
  /** A partition's message to itself: continue to kill an invocation with a long journal. */
  | {
      readonly kind: "continue-kill";
      readonly targetId: InvocationId;
      /** The incarnation that is being killed. */
      readonly incarnation: number;
      /** The journal entries before this index have been processed. */
      readonly from: number;
      /** The operator's waiting request. Undefined if the kill was propagated from a caller. */
      readonly requestId: RequestId | undefined;
    }
  /**
   * A partition's message to itself: continue to pass a key's lock to its next waiter. `targetId`
   * held the lock, and has ended.
   */
  | { readonly kind: "release-lock"; readonly targetId: InvocationId; readonly instance: string }
  /** A partition's message to itself: start more waiters of limits, including `targetId`. */
  | { readonly kind: "start-waiters"; readonly targetId: InvocationId }
  | TicketMessage;

/** Invocation whose partition the message goes to. */
export function receiverOf(message: OutboxMessage): InvocationId {
  return message.kind === "invoke" ? message.request.id : message.targetId;
}
