/**
 * The admin API's views of a single invocation or object, and its change events. This file has only
 * types, so that the console and the CLI can import it.
 *
 * | request below `/stet` | answer |
 * |---|---|
 * | `GET /invocations/{id}` | `InvocationView` |
 * | `GET /invocations/{id}/journal?from=&limit=&preview=` | `JournalView` |
 * | `GET /invocations/{id}/journal/{index}/input`, `…/result` | one payload, as a file |
 * | `GET /invocations/{id}/timing` | `TimingView` |
 * | `GET /invocations/{id}/state?preview=` | `StateHistory` |
 * | `GET /services/{service}/handlers/{handler}/steps` | `HandlerStepStats` |
 * | `GET /objects/{service}?prefix=&scope=&after=&limit=` | `ObjectList` |
 * | `GET /objects/{service}/{key}?scope=&preview=` | `ObjectView` |
 * | `GET /changes?invocation=` | events, see `LiveUpdateEvents` |
 * | `GET /changes` | events, see `LiveUpdateEvents` |
 * | `POST /invocations` with `CallBody` | 202 `CallAcceptedReply` |
 * | `POST /invocations/{id}/complete` with `CompleteStepBody` | 200 `CompleteStepReply` |
 * | `POST /invocations/{id}/rerun` with `RerunBody` | 200 `RerunReply` |
 * | `POST /services/{service}/state?wait=5s`, which is not below `/stet` | 200 `WriteStateReply` |
 *
 * Times are ISO 8601 strings such as `2026-12-22T08:30:00.000Z`. Null means absent or unknown. A
 * refusal is `{ "message": …, "restate_code": … }`, with its code in the header `stet-error`.
 */

import type { InvocationDisplayState } from "#core/filter-words/index";
import type { FailureCause } from "#core/journal/interruptions";
import type { StepKind } from "#core/journal/step-kinds";
import type { BuiltInStepColumns } from "./built-in-steps.ts";
import type { ObjectExpiry } from "./expiry.ts";
import type { LimitQueuePosition, LimitSlotKind, SlotHolder } from "./limit-usage.ts";
import type { TypicalRunStats } from "./lists.ts";

/** A part of a sentence. Concatenating the `text` of all parts gives the sentence. */
export interface SentencePart {
  /** This part's text, unescaped and on one line. Durations are as of the response's `as_of`. */
  readonly text: string;
  /**
   * The role of the part:
   * - `strong`: the most important words.
   * - `quoted`: user-supplied text.
   * - `hint`: a general explanation, which is the same for all invocations in this state.
   * - `invocation`, `stream`: a link to the invocation or stream `id`.
   * - `until`, `since`: a duration such as `3 s`, until or since `at`, which a client can keep
   *   updating.
   */
  readonly is?: "strong" | "quoted" | "hint" | "invocation" | "stream" | "until" | "since";
  readonly id?: string;
  readonly at?: string;
}

/** The target of an invocation. */
export interface TargetView {
  readonly service: string;
  readonly key: string | null;
  readonly handler: string;
  readonly scope: string | null;
}

export interface InvocationLink extends TargetView {
  readonly id: string;
  /** Null if the invocation is no longer retained, or is stored in another partition. */
  readonly state: InvocationDisplayState | null;
}

/** `GET /stet/invocations/{id}` */
export interface InvocationView extends TargetView {
  readonly as_of: string;
  readonly id: string;
  readonly state: InvocationDisplayState;
  readonly service_type: "service" | "virtual-object" | "workflow";
  readonly sentence: readonly SentencePart[];
  /** The things that the invocation is blocked on. Empty if it is running or has ended. */
  readonly waiting_for: readonly WaitingFor[];
  /** The number of further waits, if there are more than the 100 that `waiting_for` lists. */
  readonly waits_omitted?: number;
  /** Whether the invocation needs one entry of `waiting_for` to continue, or all of them. */
  readonly needs: "one" | "all";
  /** The number of calls queued for the key that this call has locked. Older versions omit it. */
  readonly behind?: number;
  /** The key lock, permits and concurrency slots held. Earlier versions omit this field. */
  readonly holds?: readonly HeldResourceView[];
  readonly created_at: string;
  /** The requested start time, if there is one. */
  readonly start_at: string | null;
  /** The start of the first attempt. */
  readonly started_at: string | null;
  readonly modified_at: string;
  readonly ended_at: string | null;
  /** The time at which the result is deleted. */
  readonly expires_at: string | null;
  /** The number of attempts so far, while the invocation is running or waiting for a retry. */
  readonly tries: number | null;
  readonly next_try_at: string | null;
  /** The failure of the last attempt, or of the invocation itself. */
  readonly failure: FailureView | null;
  /** The number of recorded steps with input and output, or 0 if the journal is not retained. */
  readonly step_count: number;
  /** The number of entries in the journal. A leader of an earlier version leaves it out. */
  readonly journal_length?: number;
  /** The stored size of the journal in bytes. Null if the journal began before data format 6. */
  readonly journal_bytes?: number | null;
  readonly deployment: string | null;
  /** The invocation was cancelled, and its handler may still be running compensations. */
  readonly is_being_cancelled?: boolean;
  /** Null unless it is unfinished and its code is no longer registered. Older versions omit it. */
  readonly missing_code?: MissingDeploymentView | null;
  readonly idempotency_key: string | null;
  readonly limit_key: string | null;
  /** The scope of all streams that the handler uses, if a tenant's token confines it to one. */
  readonly confined_to?: string;
  readonly called_by: InvocationLink | null;
  /** The origin of a call that no handler made: `ingress`, `expiry`, or a subscription's id. */
  readonly came_by: string | null;
  readonly restarted_from: string | null;
  /** A later restart that has taken over its work. Omitted if there is none. */
  readonly superseded_by?: string | undefined;
  /** The call that ran for this one in a debounce, batch or singleton. Older versions omit it. */
  readonly answered_by?: string | null;
  /** The invocation's distributed trace. Omitted if it belongs to none. */
  readonly trace?: TraceView;
  /** The link from `log-link-template`. Omitted if the run lacks one of its values. */
  readonly logs_url?: string | undefined;
  /**
   * Statistics of other invocations of the same handler, or null if none has succeeded. Omitted in
   * change events, and while the invocation index is incomplete or busy.
   */
  readonly usual?: TypicalRunStats | null;
}

export interface HeldResourceView {
  readonly kind: LimitSlotKind | "key";
  /** The locked object key, or the path of the limit whose slot or permit the call holds. */
  readonly name: string;
  /** If the slot is only leased, the time at which it is freed unless the call has started. */
  readonly lease_until: string | null;
}

/** Explains why an invocation may have no deployment to continue on. */
export interface MissingDeploymentView {
  /**
   * `removed`: its deployment was removed, but may still respond. `replaced`: the deployment was
   * replaced by a revision without the handler. `unknown`: no address is known for the handler.
   */
  readonly reason: "removed" | "replaced" | "unknown";
  readonly deployment: string | null;
  readonly address: string | null;
  /** True if the invocation is pinned to the missing deployment until an operator moves it. */
  readonly is_bound: boolean;
  /** The service's latest deployment, if the invocation could be moved to it. */
  readonly elsewhere: string | null;
  /** An attempt is running on the missing deployment, and has not failed so far. */
  readonly is_running: boolean;
}

export interface FailureView {
  readonly code: number;
  readonly message: string;
  readonly stack: string | null;
  /** Advice for the operator. Omitted if the handler itself threw the error. */
  readonly advice?: string | undefined;
  /** The code that the advice is for, such as RT0016. */
  readonly advice_code?: string | undefined;
  /** The journal index of the step that failed. `step` is its name. */
  readonly step_index: number | null;
  readonly step: string | null;
}

/** One thing that an invocation is waiting for. */
export type WaitingFor = {
  /** The start of the wait, or null if that is not recorded. */
  readonly since: string | null;
  /** The journal index of the step that causes the wait. */
  readonly step_index: number | null;
} & (
  | { readonly kind: "timer"; readonly name: string | null; readonly until: string }
  /** Waits for an awakeable, which `POST /stet/invocations/{id}/complete` can complete. */
  | { readonly kind: "awakeable"; readonly awakeable: string }
  | { readonly kind: "promise"; readonly promise: string }
  | { readonly kind: "signal"; readonly signal: string }
  /** Waits for the result of another invocation. */
  | { readonly kind: "call"; readonly called: InvocationLink }
  /** Waits for a message in a stream, which is named as `name` or `@scope/name`. */
  | { readonly kind: "stream"; readonly stream: string }
  /** Waits for the handler's own code, inside a `run` step. */
  | { readonly kind: "run"; readonly name: string | null }
  /** Waits for the lock on its object key. `position` is 1 if the invocation is next. */
  | { readonly kind: "lock"; readonly holder: InvocationLink | null; readonly position: number }
  /**
   * Waits for capacity under the flow-control limit `path`, such as `scope/tenant`. `limit` is the
   * number of concurrency slots, if all are taken. The call's queue position is missing until the
   * limit's coordinator partition has reported it.
   */
  | ({
      readonly kind: "limit";
      readonly path: string;
      readonly limit: number | null;
      /**
       * Some of the calls that hold the limit's concurrency slots. Omitted in lists of invocations.
       */
      readonly holders?: readonly SlotHolder[];
    } & Partial<LimitQueuePosition>)
  /**
   * Waits in a call group (debounce, batch or singleton), either for another call's result or for
   * its own turn to run. `mode` says how the group combines calls.
   */
  | {
      readonly kind: "group";
      readonly mode: "debounce" | "batch" | "join" | "refuse" | "replace" | "next";
      /** The call that runs on this call's behalf or ahead of it. It may be this call itself. */
      readonly runner?: string | null;
      /** The time at which a debounce or batch runs, unless more calls arrive. */
      readonly until?: string | null;
    }
  /** Waits until its service is resumed, in a cluster paused after a restore or import. */
  | { readonly kind: "release" }
  /** Waits because an operator has paused the invocation's queue. */
  | { readonly kind: "queue"; readonly queue: string }
  /** Waits for a free execution slot on the node, which is running many other invocations. */
  | { readonly kind: "slot" }
  /** With `is_outage`, the retry comes before `until` if the deployment is back by then. */
  | { readonly kind: "retry"; readonly until: string; readonly is_outage?: true }
  /** Waits for the start time of a delayed call. */
  | { readonly kind: "start"; readonly until: string }
  /** Waits for an operator to resume the paused invocation. */
  | { readonly kind: "resume" }
);

/** `GET /stet/invocations/{id}/journal?from=&limit=&preview=` */
export interface JournalView {
  readonly as_of: string;
  /** The number of entries in the whole journal. A step and its result are separate entries. */
  readonly length: number;
  /** Pass this as `from` to get the next steps. Null on the last page. */
  readonly next: number | null;
  readonly steps: StepColumns;
  /** The latest 50 failed attempts, the oldest first. */
  readonly attempts: readonly FailedAttempt[];
}

/**
 * Steps in journal order, in columnar form: `kind[3]` and `name[3]` belong to `index[3]`.
 * Properties that few steps have are in separate lists, whose `row` is the position in the columns.
 */
export interface StepColumns extends BuiltInStepColumns {
  /** The journal index, which identifies the step in other requests. */
  readonly index: readonly number[];
  readonly kind: readonly StepKind[];
  /** The name of the `run` step, state key, promise or signal. Empty for other steps. */
  readonly name: readonly string[];
  /** The base time. `start_ms` counts milliseconds from it. */
  readonly epoch: string;
  readonly start_ms: readonly number[];
  /** The time until the step had its result, or null while it has none. */
  readonly took_ms: readonly (number | null)[];
  /** The beginning of the input as text, or hexadecimal if binary. Null if there is no input. */
  readonly input: readonly (string | null)[];
  /** The input's length in bytes, negated if it is binary. */
  readonly input_bytes: readonly number[];
  /** The beginning of the result, encoded like `input`. */
  readonly result: readonly (string | null)[];
  readonly result_bytes: readonly number[];
  readonly failures: readonly {
    readonly row: number;
    readonly code: number;
    readonly message: string;
    /** The libraries record this for a step under `retry`. */
    readonly stack?: string;
  }[];
  readonly called: readonly ({ readonly row: number } & CalleeLink)[];
  /** The time at which a sleep ends or a delayed call starts. */
  readonly until: readonly { readonly row: number; readonly at: string }[];
}

/** The invocation that a step called or attached to. `id` is null until it is recorded. */
export interface CalleeLink {
  readonly id: string | null;
  readonly target: TargetView | null;
}

export interface FailedAttempt extends FailureView {
  readonly at: string;
  readonly cause?: FailureCause;
  /** Unless the cause is `error`, the first few steps that had no result, and so start again. */
  readonly interrupted?: readonly { readonly step_index: number; readonly step: string }[];
}

/**
 * What an invocation spends time on: a kind of step, waiting for its first attempt (`queue`), or
 * the gaps between steps (`between`).
 */
export type TimeCategory =
  | Extract<StepKind, "run" | "call" | "attach" | "sleep" | "get-promise" | "signal">
  | "queue"
  | "between";

/** `GET /stet/invocations/{id}/timing` */
export interface TimingView {
  readonly as_of: string;
  /** A summary of the timing, shown after the invocation's status sentence. May be empty. */
  readonly sentence: readonly SentencePart[];
  /**
   * The critical path: the steps that determined the invocation's duration. A step that is a slow
   * call is followed in the list by its callee's steps.
   */
  readonly path: readonly CriticalPathStep[];
  /** Step statistics of the handler's other invocations. Null if fewer than three are known. */
  readonly usual: HandlerStepStats | null;
}

/**
 * Totals for a group of steps with the same kind and name. Words that contain digits are ignored,
 * so `page 1` and `page 2` both count as `page …`.
 */
interface NamedSteps {
  readonly kind: TimeCategory;
  /** The name of the steps: `Service / handler` for a call, and empty for awakeables. */
  readonly name: string;
  readonly count: number;
  readonly failed_tries: number;
}

export interface CriticalPathStep extends NamedSteps {
  readonly invocation: string;
  /** The call depth of the step, relative to the requested invocation. */
  readonly depth: number;
  /** The journal index of the slowest of the like-named steps that this entry sums up. */
  readonly index: number | null;
  readonly took_ms: number;
  readonly usual_ms: number | null;
}

/** `GET /stet/services/{service}/handlers/{handler}/steps` */
export interface HandlerStepStats {
  /** The number of invocations sampled: the latest successful ones, at most 100. */
  readonly sampled: number;
  readonly median_ms: number | null;
  /** Sorted by `total_ms`, the largest first. */
  readonly steps: readonly StepStats[];
}

export interface StepStats extends NamedSteps {
  readonly total_ms: number;
  /** The step's median duration. An invocation that repeats it counts once, with its mean. */
  readonly median_ms: number;
  readonly p95_ms: number;
  /** The step's share of the time on the critical paths, from 0 to 1. */
  readonly share: number;
  readonly slowest: { readonly invocation: string; readonly index: number | null };
}

/** `GET /stet/invocations/{id}/state` */
export interface StateHistory {
  readonly as_of: string;
  /** The state when the first attempt began, or the current state if no attempt has begun. */
  readonly before: readonly PastStateValue[];
  /** The state changes while the invocation ran, in order. */
  readonly changes: readonly StateChange[];
  /**
   * The history is truncated, because it exceeds a limit, such as 1,000 names or 10,000 changes.
   */
  readonly is_cut: boolean;
}

export interface PastStateValue {
  readonly name: string;
  /** Null if the value was not set, or is unknown. */
  readonly value: {
    /** The beginning of the value as text, or in hexadecimal if it is binary. */
    readonly text: string;
    readonly bytes: number;
    readonly is_text: boolean;
    readonly is_whole: boolean;
  } | null;
  /**
   * Where this past state value was found:
   * - `read`: this invocation read it.
   * - `earlier`: an earlier invocation wrote or read it.
   * - `later`: a later invocation read it.
   * - `now`: it is the current value, and no retained journal has changed it since.
   *
   * Except for `read`, it may be wrong if an operator or an expired invocation changed the value.
   */
  readonly source: "read" | "earlier" | "later" | "now" | "unknown";
  /** The invocation whose journal shows the value. */
  readonly invocation: string | null;
}

export interface StateChange extends Pick<PastStateValue, "value"> {
  readonly invocation: string;
  readonly index: number;
  readonly at: string;
  /** The name of the changed value, or null if all values were cleared. */
  readonly name: string | null;
}

/** `GET /stet/objects/{service}`: objects that have state, a holder or a queue, in no order. */
export interface ObjectList {
  readonly as_of: string;
  readonly objects: readonly ListedObject[];
  /** Pass this as `after` to get the next page. Null on the last page. */
  readonly next_page: string | null;
}

/** One row of a list of objects. */
export interface ListedObject {
  readonly key: string;
  readonly scope: string | null;
  readonly state_keys: number;
  readonly state_bytes: number;
  /** Invocation that holds the lock. */
  readonly holder: string | null;
  /** The number of invocations waiting for the lock. */
  readonly waiting: number;
}

/** `GET /stet/objects/{service}/{key}`, for an object or a workflow. */
export interface ObjectView {
  readonly as_of: string;
  readonly service: string;
  readonly key: string;
  readonly scope: string | null;
  /** The state's version, for compare-and-swap: a write with an older version fails. */
  readonly version: string;
  readonly state: readonly StateValue[];
  readonly state_bytes: number;
  /** True if `state` is truncated to the first 1,000 values. */
  readonly has_more_state: boolean;
  readonly holder: InvocationLink | null;
  /**
   * True if the invocation that holds the object's lock cannot continue, because its deployment or
   * handler was removed. Earlier versions omit this field.
   */
  readonly has_lost_holder?: boolean;
  /** The total number of waiters for the lock. */
  readonly waiting: number;
  /** The first 100 waiters. */
  readonly queue: readonly LockWaiterView[];
  readonly promises: readonly PromiseView[];
  /** When the object's state expires. Omitted unless the object has state that can expire. */
  readonly expiry?: ObjectExpiry | undefined;
}

export interface StateValue {
  readonly name: string;
  /** The beginning of the value as text, or in hexadecimal if it is binary. */
  readonly value: string;
  readonly bytes: number;
  readonly is_text: boolean;
  /** False if `value` is truncated. */
  readonly is_whole: boolean;
}

/** A waiter for a lock: an invocation, or a change of the state by an operator. */
export type LockWaiterView =
  ({ readonly kind: "invocation" } & InvocationLink) | { readonly kind: "state-change" };

export interface PromiseView {
  readonly name: string;
  readonly state: "open" | "resolved" | "rejected";
  /** The beginning of the promise's value. */
  readonly value: string | null;
  readonly failure: { readonly code: number; readonly message: string } | null;
  /** The number of handlers waiting for the promise. */
  readonly waiting: number;
}

/**
 * The server-sent events of `GET /stet/changes`, by name. Their `data` is JSON, and at most four
 * are sent per second. After a lost connection, a client can resume at any node with
 * `Last-Event-ID`, as browsers do automatically.
 */
export interface LiveUpdateEvents {
  /** With `?invocation=`: the invocation's status has changed. */
  readonly invocation: InvocationView;
  /** With `?invocation=`: new steps and steps with a new result. The first event has all steps. */
  readonly steps: { readonly length: number; readonly steps: StepColumns };
  /**
   * Without `?invocation=`: these invocations have changed. If `more` is set, the list is
   * incomplete and the client should reload its lists.
   */
  readonly changed: { readonly ids: readonly string[]; readonly more: boolean };
  /** The client was too slow or away too long, and lost events. It must reload everything. */
  readonly reload: Readonly<Record<string, never>>;
  /** With `?invocation=`: the invocation has ended. No event follows, so close the stream. */
  readonly end: Readonly<Record<string, never>>;
}

/** Body of `POST /stet/invocations`. */
export interface CallBody {
  readonly service: string;
  readonly handler: string;
  /** The key of an object or workflow. */
  readonly key?: string;
  readonly scope?: string;
  readonly limit_key?: string;
  /** Any JSON value. If omitted, the call has no input. */
  readonly input?: unknown;
  /** Replaces `input` for handlers that do not take JSON. */
  readonly input_base64?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly idempotency_key?: string;
  /** A duration, such as `10s`. */
  readonly delay?: string;
}

/** The response to `POST /stet/invocations`, sent as soon as the call is durable. */
export interface CallAcceptedReply {
  readonly id: string;
  /** False if an invocation already existed for the idempotency key or workflow key. */
  readonly is_new: boolean;
}

/** `GET /stet/invocations/{id}/result`: a value or a failure, or neither if it is unfinished. */
export interface InvocationOutcome {
  readonly value_base64?: string;
  readonly failure?: { readonly code: number; readonly message: string };
}

/**
 * The body of `POST /stet/invocations/{id}/complete`. It has one of `awakeable`, `promise` and
 * `step`, and one of `value` and `failure`.
 */
export interface CompleteStepBody {
  readonly awakeable?: string;
  readonly promise?: string;
  /** The journal index or name of a `run` step that has no result yet. */
  readonly step?: number | string;
  /** Any JSON; `null` is a value. */
  readonly value?: unknown;
  /** Message of the failure that the handler sees. */
  readonly failure?: string;
}

/** The response to `POST /stet/invocations/{id}/complete`. */
export interface CompleteStepReply {
  readonly completed:
    | { readonly awakeable: string }
    | { readonly promise: string }
    | { readonly step: number };
}

/** Body of `POST /stet/invocations/{id}/rerun`. */
export interface RerunBody extends Pick<CompleteStepBody, "value" | "failure"> {
  /** The journal index or name of the step that runs again, or gets `value` or `failure`. */
  readonly step?: number | string;
  /** Any JSON value. If omitted, the rerun keeps the invocation's input. */
  readonly input?: unknown;
  readonly input_base64?: string;
  /** The content type of the new input. Defaults to the type that the handler accepts. */
  readonly content_type?: string;
  readonly deployment?: string;
  readonly keep_key?: boolean;
  /**
   * Reruns even if the steps that are kept from the old journal used state that has changed since.
   */
  readonly force?: boolean;
}

/** `GET /stet/payloads`: payloads in base64. Empty and expired payloads are omitted. */
export interface PayloadPage {
  readonly payloads: Readonly<Record<string, Partial<Record<"input" | "result", string>>>>;
  /** The ids whose payloads did not fit into the response. */
  readonly left: readonly string[];
}

/** The response to a rerun, with the id of the new invocation. */
export interface RerunReply {
  readonly id: string;
}

/**
 * The response to `POST /services/{service}/state?wait=5s`. If the state does not have the expected
 * version, the status is 409 `STATE_CHANGED` and nothing is written. If the object is still busy
 * after the wait, the status is 202 and the change stays queued.
 */
export interface WriteStateReply {
  /** The version of the new state. */
  readonly version: string;
}

export interface TraceView {
  readonly id: string;
  /** The link to the tracing tool. Null without `tracing-link-template`, or if not sampled. */
  readonly url: string | null;
}
