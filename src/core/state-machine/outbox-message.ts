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

/** A waiting caller that is another invocation, which receives the result in its journal. */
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
      /** The caller that waits for the result. Undefined for one-way calls. */
      readonly sink: InvocationSink | undefined;
    }
  | {
      readonly kind: "complete";
      readonly targetId: InvocationId;
      readonly completionId: number;
      readonly notificationType: number;
      readonly result: NotificationResult;
      /**
       * The incarnation of the invocation that requested the result, so that a later invocation
       * with the same id does not get it. It is 0 in messages from versions that did not store it.
       */
      readonly incarnation: number;
      /**
       * Set if the call waited in a call group (debounce, batch or singleton): the invocation whose
       * result it gets.
       */
      readonly runId?: InvocationId | undefined;
    }
  | {
      readonly kind: "signal";
      readonly targetId: InvocationId;
      /** The target must belong to this tenant; see `isReachableByTenant`. Needs `tenant-calls`. */
      readonly tenant?: string | undefined;
      readonly signal: SignalId;
      /** The tag in the awakeable's id; see `rerunTagOf`. Needs `reruns-under-key`. */
      readonly rerunTag?: number | undefined;
      readonly result: NotificationResult;
    }
  | {
      readonly kind: "kill";
      readonly targetId: InvocationId;
      /** These name the killed caller, if it is a tenant's. */
      readonly tenant?: string | undefined;
      readonly callerId?: InvocationId | undefined;
      /** The kill reaches no sends. Needs `spared-sends`. */
      readonly sparesSends?: boolean | undefined;
    }
  | {
      readonly kind: "attach";
      readonly targetId: InvocationId;
      readonly tenant?: string | undefined;
      readonly sink: InvocationSink;
      /** If false, the target responds immediately, with void if it has not completed. */
      readonly blocking: boolean;
    }
  /**
   * A partition's message to itself: send the result of `targetId` to a stored page of waiting
   * callers.
   */
  | {
      readonly kind: "answer-page";
      readonly targetId: InvocationId;
      readonly page: number;
      /**
       * The service and handler of the ended invocation. Undefined if all waiting callers are
       * invocations, which do not need them.
       */
      readonly target: InvocationTarget | undefined;
      /** The result to send. If undefined, the waiting callers are dropped without a response. */
      readonly result: InvocationResult | undefined;
    }
  /** A partition's message to itself: continue to kill an invocation with a long journal. */
  | {
      readonly kind: "continue-kill";
      readonly targetId: InvocationId;
      /**
       * The log index at which the invocation to kill was accepted. It tells apart reuses of an id.
       */
      readonly incarnation: number;
      /** The journal entries before this index have been processed. */
      readonly from: number;
      /** The operator's waiting request. Undefined if the kill was propagated from a caller. */
      readonly requestId: RequestId | undefined;
      readonly sparesSends?: boolean | undefined;
    }
  /** A partition's message to itself: remove a page of an ended invocation's sleeps. */
  | {
      readonly kind: "drop-sleeps";
      readonly targetId: InvocationId;
      readonly incarnation: number;
      readonly page: number;
    }
  /**
   * A partition's message to itself: continue to pass a key's lock to its next waiter. `targetId`
   * held the lock, and has ended.
   */
  | { readonly kind: "release-lock"; readonly targetId: InvocationId; readonly instance: string }
  /**
   * A partition's message to itself: start more of the invocations that wait for a limit, including
   * `targetId`.
   */
  | { readonly kind: "start-waiters"; readonly targetId: InvocationId }
  | TicketMessage;

/**
 * Returns the id that determines the partition to which a message goes: that of an invocation,
 * schedule, group or stream.
 */
export function receiverIdOf(message: OutboxMessage): InvocationId {
  return message.kind === "invoke" ? message.request.id : message.targetId;
}
