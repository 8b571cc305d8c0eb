import type {
  InvocationId,
  InvocationResult,
  InvocationTarget,
  StreamOutcome,
} from "#core/model/index";
import type { LevelChangeReply } from "./flow-control/coordinator/change-level.ts";

/** A partition's reply to a request. Refusals are replies too; only routing failures are thrown. */
export type PartitionReply =
  | {
      /**
       * An invocation's result: the reply to `call`, `attach-invocation` and
       * `get-invocation-output`.
       */
      readonly kind: "result";
      readonly invocationId: InvocationId;
      /** The target that ran. Undefined if nothing ran. */
      readonly target: InvocationTarget | undefined;
      readonly result: InvocationResult;
      /** The expiry time of a stored result. Undefined if the request waited for the result. */
      readonly expiresAtMs: number | undefined;
      /**
       * True if a flow-control limit or a call group has refused the call, so the failure does not
       * come from its handler.
       */
      readonly isRefused?: boolean | undefined;
    }
  | {
      /** The reply to `send`: the one-way call is accepted. */
      readonly kind: "submitted";
      readonly invocationId: InvocationId;
      readonly executionTimeMs: number | undefined;
      readonly status: "accepted" | "previously-accepted";
    }
  | {
      /** The reply to `ingest`, a batch of calls from a source such as Kafka. */
      readonly kind: "ingested";
      /** The number of calls in the batch that were new. */
      readonly takenCount: number;
      /** The highest offset of the stream that this partition has accepted, if any. */
      readonly highestOffset: number | undefined;
      /**
       * The source offset from which to resume: the partition has all its ingested records below
       * it. Undefined if the source stream is new to the partition.
       */
      readonly resumeOffset?: number | undefined;
      /**
       * A fingerprint of the last source record before the low watermark, by which the source
       * recognises that record when reading resumes.
       */
      readonly landmark?: string | undefined;
      /**
       * The names of all source streams that the partition has seen, if the batch requested them
       * with `LIST_SOURCE_STREAMS`. Nodes of data format 4 omit them.
       */
      readonly streams?: readonly string[] | undefined;
    }
  /** Replies to `write-streams`, with an outcome for each write. */
  | { readonly kind: "streams-written"; readonly outcomes: readonly StreamOutcome[] }
  /**
   * The `ingest` batch is stale: its subscription was deleted, or moved to another offset, after
   * the batch was made.
   */
  | { readonly kind: "fenced" }
  /**
   * The invocation does not exist. This is a reply to `attach-invocation`, `get-invocation-output`
   * or an operation on an invocation.
   */
  | { readonly kind: "not-found" }
  /** The reply to `get-invocation-output` if the invocation has no result yet. */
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
  | LevelChangeReply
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
  | { readonly kind: "already-restarted" }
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
  /**
   * An earlier call of the schedule is still running, and its policy is to skip overlapping calls.
   */
  | "busy"
  | "handler-unknown"
  /** The schedule's call is invalid: a client would get status 400 for the same call. */
  | "invalid-call"
  /** The schedule is never due within the requested time range. */
  | "nothing-due"
  /** The operation is not available until "stet cluster finish-upgrade". */
  | "upgrade-unfinished";
