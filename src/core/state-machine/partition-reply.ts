import type {
  InvocationId,
  InvocationResult,
  InvocationTarget,
  StreamOutcome,
} from "#core/model/index";

/** Answers, by request. Refusals are data; only routing failures reject. */
export type PartitionReply =
  | {
      /** To `call`, `attach-invocation`, `get-invocation-output`. */
      readonly kind: "result";
      readonly invocationId: InvocationId;
      /** What ran; undefined if nothing did. */
      readonly target: InvocationTarget | undefined;
      readonly result: InvocationResult;
      /** When a stored completion expires; undefined when the answer was waited for. */
      readonly expiresAtMs: number | undefined;
      /** A limit or group has refused the call, so the failure is not that of its handler. */
      readonly isRefused?: boolean | undefined;
    }
  | {
      /** To `send`. */
      readonly kind: "submitted";
      readonly invocationId: InvocationId;
      readonly executionTimeMs: number | undefined;
      readonly status: "accepted" | "previously-accepted";
    }
  | {
      /** To `ingest`. */
      readonly kind: "ingested";
      /** Calls of the batch that were new. */
      readonly takenCount: number;
      /** Of the stream in this partition; undefined if it has taken none. */
      readonly highestOffset: number | undefined;
      /** The partition has all its calls before it; undefined if it knows nothing of the stream. */
      readonly resumeOffset?: number | undefined;
      /** That of the stream's floor. */
      readonly landmark?: string | undefined;
      /** To a batch of `ALL_STREAMS`; nodes of format 4 leave it out. */
      readonly streams?: readonly string[] | undefined;
    }
  /** To `write-streams`: an outcome for each write. */
  | { readonly kind: "streams-written"; readonly outcomes: readonly StreamOutcome[] }
  /** To `ingest`: the subscription was deleted or sought since. */
  | { readonly kind: "fenced" }
  /** To `attach-invocation`, `get-invocation-output` and the operations below. */
  | { readonly kind: "not-found" }
  /** To `get-invocation-output`. */
  | { readonly kind: "not-completed" }
  /** The operation was carried out (HTTP 200). */
  | { readonly kind: "done" }
  /** The operation was accepted and takes effect later (HTTP 202). */
  | { readonly kind: "accepted" }
  | { readonly kind: "already-completed" }
  | { readonly kind: "not-completed-yet" }
  | { readonly kind: "restarted"; readonly newInvocationId: InvocationId }
  | { readonly kind: "refused"; readonly reason: OperationRefusal }
  /** The state differs from the expected one, and stays. */
  | { readonly kind: "state-changed" }
  | { readonly kind: "schedule-refused"; readonly reason: ScheduleRefusal };

/** Why an operation on an invocation was refused; admin maps each to its status and text. */
export type OperationRefusal =
  | { readonly kind: "not-running" }
  | { readonly kind: "not-started" }
  | { readonly kind: "still-running" }
  | { readonly kind: "deployment-not-changeable" }
  | { readonly kind: "deployment-not-found" }
  | {
      readonly kind: "protocol-version-unsupported";
      readonly version: number;
      readonly deploymentId: string;
      readonly range: string;
    }
  | { readonly kind: "input-not-available" }
  | { readonly kind: "unsupported-restart" }
  | { readonly kind: "scope-required" }
  | { readonly kind: "incomplete-prefix" }
  | { readonly kind: "index-out-of-range" };

/** Why an operation on a schedule was refused. */
export type ScheduleRefusal =
  /** It was changed or removed after it was read. */
  | "differs"
  | "gone"
  | "scope-required"
  /** An earlier run has not ended, and the schedule skips overlapping times. */
  | "busy"
  | "handler-unknown"
  /** A client would get 400 for the same call. */
  | "invalid-call"
  /** No time of the range is due. */
  | "nothing-due"
  /** Until "stet cluster finish-upgrade". */
  | "upgrade-unfinished";
