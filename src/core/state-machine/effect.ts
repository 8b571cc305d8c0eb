import type {
  AttemptFailure,
  DeploymentId,
  Future,
  GroupPolicy,
  InvocationId,
  InvocationTarget,
  JournalEntry,
  LimitGrant,
  ScheduleProblem,
  StoredRetry,
} from "#core/model/index";
import type { RequestId, Timer } from "./command.ts";
import type { RefusalCause } from "./flow-control/tickets.ts";
import type { OutboxMessage } from "./outbox-message.ts";
import type { PartitionReply } from "./partition-reply.ts";

/**
 * Work that the state machine gives to the leader. Effects may be lost or repeated: a new leader
 * derives them again from the state. Followers drop them.
 */
export type Effect =
  /** Hand an invocation to the invoker. */
  | {
      readonly kind: "invoke";
      readonly invocationId: InvocationId;
      readonly token: number;
      readonly target: InvocationTarget;
      readonly pinnedId?: DeploymentId | undefined;
      /**
       * The permission of the invocation's flow-control limits to proceed. Set only for an
       * invocation under a limit.
       */
      readonly grant?: LimitGrant;
      /** These are for an invocation that leaves the table of retries; see `InvocationHandover`. */
      readonly renewedFrom?: string;
      readonly retry?: StoredRetry;
      readonly mustAsk?: boolean;
    }
  /** Limits have granted a retry or a permit. */
  | {
      readonly kind: "limits-granted";
      readonly invocationId: InvocationId;
      readonly token: number;
      readonly grant: LimitGrant;
    }
  /** The next time at which a limit must wake up has changed. */
  | { readonly kind: "limits-due" }
  /** The rules of limits have changed, which may affect waiting invocations. */
  | { readonly kind: "limits-changed" }
  /** A limit has refused a call or a permit; for metrics and the log. */
  | {
      readonly kind: "limit-refused";
      readonly refusedId: InvocationId;
      readonly rule: string;
      readonly cause: RefusalCause;
      readonly message: string;
    }
  /** A stream has refused a handler's one-way call, so the handler will not see the refusal. */
  | {
      readonly kind: "stream-send-refused";
      readonly senderId: InvocationId;
      readonly message: string;
    }
  /** A send, signal or kill was for another owner's invocation, and its sender gets no error. */
  | {
      readonly kind: "message-dropped";
      readonly targetId: InvocationId;
      /** The service of the target. */
      readonly service: string;
      /** The sender's tenant, or undefined for the backend. */
      readonly tenant: string | undefined;
    }
  /**
   * Tells the leader to check a service for expired objects. `timeMs` is the due time of a new
   * expiry, 0 if the service's expiry rule has changed, or undefined if one of its expiry handlers
   * has ended.
   */
  | { readonly kind: "objects-due"; readonly service: string; readonly timeMs: number | undefined }
  /** An object has expired. Only metrics use this. */
  | { readonly kind: "object-expired"; readonly service: string }
  /** Send a notification to the running attempt. */
  | {
      readonly kind: "notify";
      readonly invocationId: InvocationId;
      readonly token: number;
      readonly entryIndex: number;
      readonly entry: JournalEntry;
    }
  | {
      readonly kind: "acknowledge-command";
      readonly invocationId: InvocationId;
      readonly token: number;
      readonly commandIndex: number;
    }
  | {
      readonly kind: "acknowledge-run";
      readonly invocationId: InvocationId;
      readonly token: number;
      readonly entryIndex: number;
      readonly completionId: number;
    }
  /** The failed attempt is recorded, so the invoker may schedule its retry. */
  | {
      readonly kind: "attempt-failure-recorded";
      readonly invocationId: InvocationId;
      readonly token: number;
    }
  /** Stop whatever the invoker does for this invocation. */
  | { readonly kind: "abort"; readonly invocationId: InvocationId }
  /** A leader has taken the invocation over, so the attempt of an earlier one has to stop. */
  | { readonly kind: "fenced"; readonly invocationId: InvocationId }
  | { readonly kind: "retry-now"; readonly invocationId: InvocationId }
  /** Tells the invoker to end the attempt as soon as its running steps have finished. */
  | {
      readonly kind: "end-after-step";
      readonly invocationId: InvocationId;
      readonly token: number;
    }
  | { readonly kind: "reply"; readonly requestId: RequestId; readonly reply: PartitionReply }
  | { readonly kind: "set-timer"; readonly timer: Timer }
  /** A debounce or batch has begun to gather calls, and ends with this timer at the earliest. */
  | {
      readonly kind: "window-opened";
      readonly service: string;
      readonly handler: string;
      readonly mode: GroupPolicy["mode"];
      readonly timer: Timer;
    }
  /** A schedule has stopped making calls although it should, or has resumed. */
  | {
      readonly kind: "schedule-stopped";
      readonly name: string;
      readonly problem: ScheduleProblem | undefined;
    }
  | {
      readonly kind: "enqueue-outbox";
      readonly sequence: number;
      readonly message: OutboxMessage;
    };

/** Journal events kept beside the journal, never replayed. */
export type JournalEvent =
  | { readonly kind: "transient-error"; readonly cause: AttemptFailure }
  | { readonly kind: "paused"; readonly cause: AttemptFailure | undefined }
  | {
      readonly kind: "suspended";
      readonly awaiting: Future;
      /** Only events of 0.5.0 have this, and nothing reads it. */
      readonly earlierRaces?: Future | undefined;
    };
