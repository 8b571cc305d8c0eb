import type {
  InvocationId,
  InvocationResult,
  InvocationTarget,
  StreamOutcome,
} from "#core/model/index";

/** A partition's reply to a request. Refusals are replies too; only routing failures are thrown. */
export type PartitionReply =
  | {
      /** Replies to `call`, `attach-invocation` and `get-invocation-output`. */
      readonly kind: "result";
      readonly invocationId: InvocationId;
      /** The target that ran. Undefined if nothing ran. */
      readonly target: InvocationTarget | undefined;
      readonly result: InvocationResult;
      /** The expiry time of a stored result. Undefined if the request waited for the result. */
      readonly expiresAtMs: number | undefined;
      /** A limit or group has refused the call, so the failure does not come from its handler. */
      readonly isRefused?: boolean | undefined;
    }
  | {
      /** Replies to `send`. */
      readonly kind: "submitted";
      readonly invocationId: InvocationId;
      readonly executionTimeMs: number | undefined;
      readonly status: "accepted" | "previously-accepted";
    }
  | {
      /** Replies to `ingest`. */
      readonly kind: "ingested";
      /** The number of calls in the batch that were new. */
      readonly takenCount: number;
      /** The highest offset of the stream that this partition has accepted, if any. */
      readonly highestOffset: number | undefined;
      /**
       * The partition has all its records below this offset. Undefined if the stream is new to it.
       */
      readonly resumeOffset?: number | undefined;
      /** The fingerprint stored with the stream's low watermark. */
      readonly landmark?: string | undefined;
      /**
       * The names of all known streams, for a batch of `ALL_STREAMS`. Nodes of format 4 leave it
       * out.
       */
      readonly streams?: readonly string[] | undefined;
    }
  /** Replies to `write-streams`, with an outcome for each write. */
  | { readonly kind: "streams-written"; readonly outcomes: readonly StreamOutcome[] }
  /** Replies to `ingest` if the subscription was deleted or had a seek after the batch was made. */
  | { readonly kind: "fenced" }
  /** Replies to `attach-invocation`, `get-invocation-output` and operations on an invocation. */
  | { readonly kind: "not-found" }
  /** Replies to `get-invocation-output`. */
  | { readonly kind: "not-completed" }
  /** The operation was carried out (HTTP 200). */
  | { readonly kind: "done" }
  /** The operation was accepted and takes effect later (HTTP 202). */
  | { readonly kind: "accepted" }
  | { readonly kind: "already-completed" }
  | { readonly kind: "not-completed-yet" }
  | { readonly kind: "restarted"; readonly newInvocationId: InvocationId }
  | { readonly kind: "refused"; readonly reason: OperationRefusal }
  /** The state differs from the expected version, and was left unchanged. */
  | { readonly kind: "state-changed" }
  | { readonly kind: "schedule-refused"; readonly reason: ScheduleRefusal };

/**
 * The reason for refusing an operation on an invocation. The admin API maps each to a status and a
 * text.
 */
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

/** The reason for refusing an operation on a schedule. */
export type ScheduleRefusal =
  /** The schedule was changed (`differs`) or removed (`gone`) after the caller read it. */
  | "differs"
  | "gone"
  | "scope-required"
  /** An earlier run has not ended, and the schedule skips overlapping times. */
  | "busy"
  | "handler-unknown"
  /** A client would get 400 for the same call. */
  | "invalid-call"
  /** The range contains no due time. */
  | "nothing-due"
  /** The operation is not available until "stet cluster finish-upgrade". */
  | "upgrade-unfinished";
