import type {
  AttemptFailure,
  DeploymentId,
  Future,
  GroupPolicy,
  InvocationId,
  InvocationTarget,
  JournalEntry,
  LimitGrant,
  ScheduleTrouble,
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
      /** Only for an invocation under a limit. */
      readonly grant?: LimitGrant;
    }
  /** Limits have granted a retry or a permit. */
  | {
      readonly kind: "limits-granted";
      readonly invocationId: InvocationId;
      readonly token: number;
      readonly grant: LimitGrant;
    }
  /** The time at which something is due at a limit has changed. */
  | { readonly kind: "limits-due" }
  /** The rules of limits have changed, which may concern invocations that wait. */
  | { readonly kind: "limits-changed" }
  /** A limit has refused a call or a permit; for metrics and the log. */
  | {
      readonly kind: "limit-refused";
      readonly refusedId: InvocationId;
      readonly rule: string;
      readonly cause: RefusalCause;
      readonly message: string;
    }
  /** A stream has refused a call of a handler that does not wait for the answer. */
  | {
      readonly kind: "stream-send-refused";
      readonly senderId: InvocationId;
      readonly message: string;
    }
  /**
   * The queue of a service's objects has a new entry at this time. With 0, its rule has changed;
   * without a time, one of its handlers of expiry has ended.
   */
  | { readonly kind: "objects-due"; readonly service: string; readonly timeMs: number | undefined }
  /** For metrics. */
  | { readonly kind: "object-expired"; readonly service: string }
  /** Push a notification on the live attempt. */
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
  /** The failed attempt is on record: its retry may be scheduled. */
  | {
      readonly kind: "attempt-failure-recorded";
      readonly invocationId: InvocationId;
      readonly token: number;
    }
  /** Stop whatever the invoker does for this invocation. */
  | { readonly kind: "abort"; readonly invocationId: InvocationId }
  | { readonly kind: "retry-now"; readonly invocationId: InvocationId }
  /** Let only the running steps finish; the attempt ends with them. */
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
      readonly trouble: ScheduleTrouble | undefined;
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
      /** As the attempt has reported them. Only signed links read them. */
      readonly earlierRaces?: Future | undefined;
    };
