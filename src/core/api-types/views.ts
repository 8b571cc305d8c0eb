/**
 * One invocation, one object and what changes, as the admin API answers them. Types only: pages and
 * commands import them.
 *
 * | request below `/stet` | answer |
 * |---|---|
 * | `GET /invocations/{id}` | `InvocationView` |
 * | `GET /invocations/{id}/journal?from=&limit=&preview=` | `JournalView` |
 * | `GET /invocations/{id}/journal/{index}/input`, `…/result` | one payload, as a file |
 * | `GET /invocations/{id}/timing` | `TimingView` |
 * | `GET /invocations/{id}/state?preview=` | `StateHistory` |
 * | `GET /services/{service}/handlers/{handler}/steps` | `HandlerSteps` |
 * | `GET /objects/{service}?prefix=&scope=&after=&limit=` | `ObjectList` |
 * | `GET /objects/{service}/{key}?scope=&preview=` | `ObjectView` |
 * | `GET /changes?invocation=` | events, see `ChangeEvents` |
 * | `GET /changes` | events, see `ChangeEvents` |
 * | `POST /invocations` with `CallBody` | 202 `Called` |
 * | `POST /invocations/{id}/complete` with `CompleteBody` | 200 `Completed` |
 * | `POST /invocations/{id}/rerun` with `RerunBody` | 200 `Rerun` |
 * | `POST /services/{service}/state?wait=5s`, which is not below `/stet` | 200 `StateWritten` |
 *
 * Times are texts such as `2026-12-22T08:30:00.000Z`. What is null is not there, or not known.
 * A refusal is `{ "message": …, "restate_code": … }`, with its code in the header `stet-error`.
 */

import type { State } from "#core/filter-words/index";
import type { StepKind } from "#core/journal/step-kinds";
import type { ObjectExpiry } from "./expiry.ts";
import type { HoldKind, LimitPlace, SlotHolder } from "./limits.ts";
import type { UsualRun } from "./lists.ts";

/** Text that is to be read as one sentence: join all `text`. */
export interface SentencePart {
  /** As it is to be read at `as_of`. Texts of users are in here as they are, on one line. */
  readonly text: string;
  /**
   * `strong`: what matters most. `quoted`: words of a user. `invocation`: a link to `id`. `until`,
   * `since`: a duration such as `3 s`, to `at` or from it; it goes on changing. `stream`: a link
   * to the stream `id`.
   */
  readonly is?: "strong" | "quoted" | "invocation" | "stream" | "until" | "since";
  readonly id?: string;
  readonly at?: string;
}

/** Whom or what an invocation runs. */
export interface TargetView {
  readonly service: string;
  readonly key: string | null;
  readonly handler: string;
  readonly scope: string | null;
}

export interface InvocationLink extends TargetView {
  readonly id: string;
  /** Null if it is not known any more, or kept in another partition. */
  readonly state: State | null;
}

/** `GET /stet/invocations/{id}` */
export interface InvocationView extends TargetView {
  readonly as_of: string;
  readonly id: string;
  readonly state: State;
  readonly service_type: "service" | "virtual-object" | "workflow";
  readonly sentence: readonly SentencePart[];
  /** What it cannot go on without; empty if it runs, or has ended. */
  readonly waiting_for: readonly WaitingFor[];
  /** Whether one of them is enough. */
  readonly needs: "one" | "all";
  /** How many wait for the key that it holds. Earlier builds leave it out. */
  readonly behind?: number;
  /** Its key, its permits, and its slots where a rule limits them. Earlier builds leave it out. */
  readonly holds?: readonly HoldView[];
  readonly created_at: string;
  /** When it is to start, if that was said. */
  readonly start_at: string | null;
  /** When its first attempt began. */
  readonly started_at: string | null;
  readonly modified_at: string;
  readonly ended_at: string | null;
  /** When its result is forgotten. */
  readonly expires_at: string | null;
  /** Attempts since it runs or waits for the next one. */
  readonly tries: number | null;
  readonly next_try_at: string | null;
  /** Why the last attempt failed, or the invocation. */
  readonly failure: FailureView | null;
  /** Steps that are recorded; 0 if the journal is not kept. */
  readonly step_count: number;
  readonly deployment: string | null;
  /** Its handler was told to end, and may still undo what it did. */
  readonly is_being_cancelled?: boolean;
  /** Null if it has ended, or if what runs it is registered. Earlier builds leave it out. */
  readonly missing_code?: MissingCode | null;
  readonly idempotency_key: string | null;
  readonly limit_key: string | null;
  readonly called_by: InvocationLink | null;
  /** How it came, if no handler called it: `ingress`, `expiry`, or the id of a subscription. */
  readonly came_by: string | null;
  readonly restarted_from: string | null;
  /** The run of its group whose result it has taken. Earlier builds leave it out. */
  readonly answered_by?: string | null;
  /** Left out if it belongs to no trace. */
  readonly trace?: TraceView;
  /**
   * How others of the same handler went; null if none has succeeded. Left out in events, and while
   * the index of all invocations is not built, or busy.
   */
  readonly usual?: UsualRun | null;
}

export interface HoldView {
  readonly kind: HoldKind | "key";
  /** The key, or the path of the limit. */
  readonly name: string;
  /** Set for a lease: it goes back then, unless the call has started. */
  readonly lease_until: string | null;
}

/** Why an invocation may find no code to go on with. */
export interface MissingCode {
  /**
   * `removed`: its deployment, which may still answer. `replaced`: there is another one at its
   * place, without the handler. `unknown`: there is no place to look for it.
   */
  readonly reason: "removed" | "replaced" | "unknown";
  readonly deployment: string | null;
  readonly address: string | null;
  /** It has begun there: another deployment has it only when an operator resumes it there. */
  readonly is_bound: boolean;
  /** The latest deployment, if that could take it over. */
  readonly elsewhere: string | null;
  /** An attempt runs there at this moment, and has not failed so far. */
  readonly is_running: boolean;
}

export interface FailureView {
  readonly code: number;
  readonly message: string;
  readonly stack: string | null;
  /** What to do, unless the handler itself has failed. */
  readonly advice?: string | undefined;
  /** Place and name of the step at which it happened. */
  readonly step_index: number | null;
  readonly step: string | null;
}

/** Something that has not come yet. */
export type WaitingFor = {
  /** Since when; null if that is not recorded. */
  readonly since: string | null;
  /** Step of the journal that asks for it. */
  readonly step_index: number | null;
} & (
  | { readonly kind: "timer"; readonly name: string | null; readonly until: string }
  /** `POST /stet/invocations/{id}/complete` ends these two. */
  | { readonly kind: "awakeable"; readonly awakeable: string }
  | { readonly kind: "promise"; readonly promise: string }
  | { readonly kind: "signal"; readonly signal: string }
  /** The result of another invocation. */
  | { readonly kind: "call"; readonly called: InvocationLink }
  /** A message in a stream, which is named as `name` or `@scope/name`. */
  | { readonly kind: "stream"; readonly stream: string }
  /** Code of the handler itself, between `run` and its end. */
  | { readonly kind: "run"; readonly name: string | null }
  /** Its key. `position` is 1 if it is next. */
  | { readonly kind: "lock"; readonly holder: InvocationLink | null; readonly position: number }
  /**
   * Room under the limit `path`, such as `scope/tenant`; `limit` is its number of slots, if it
   * lacks those. The place is missing if the partition that decides has not said it.
   */
  | ({
      readonly kind: "limit";
      readonly path: string;
      readonly limit: number | null;
      /** Some of the calls that hold these slots. Lists leave them out. */
      readonly holders?: readonly SlotHolder[];
    } & Partial<LimitPlace>)
  /** Its group: another call's result, or its own turn. `mode` is how the group combines calls. */
  | {
      readonly kind: "group";
      readonly mode: "debounce" | "batch" | "join" | "refuse" | "replace" | "next";
      /** The call that runs for it or before it, or that will; it may be this one. */
      readonly runner?: string | null;
      /** When a debounce or batch runs, unless more calls come. */
      readonly until?: string | null;
    }
  /** The release of its service, in a cluster that is paused since a restore or an import. */
  | { readonly kind: "release" }
  /** Its queue, which an operator has paused. */
  | { readonly kind: "queue"; readonly queue: string }
  /** A place to run at the node: many others run. */
  | { readonly kind: "slot" }
  | { readonly kind: "retry"; readonly until: string }
  /** The time for which it was sent. */
  | { readonly kind: "start"; readonly until: string }
  /** An operator who resumes it. */
  | { readonly kind: "resume" }
);

/** `GET /stet/invocations/{id}/journal?from=&limit=&preview=` */
export interface JournalView {
  readonly as_of: string;
  /** Entries of the whole journal. Steps and their results are one entry each. */
  readonly length: number;
  /** Give it as `from` for the next steps; null at the end. */
  readonly next: number | null;
  readonly steps: StepColumns;
  /** Failed attempts, the latest 50, the oldest first. */
  readonly attempts: readonly FailedAttempt[];
}

/**
 * Steps in their order, as columns: `kind[3]` and `name[3]` belong to `index[3]`. What few steps
 * have is a list of its own, with the place in the columns as `row`.
 */
export interface StepColumns {
  /** Place in the journal, which names the step in other requests. */
  readonly index: readonly number[];
  readonly kind: readonly StepKind[];
  /** Given by the handler: of a run, a key of the state, a promise, a signal. Else empty. */
  readonly name: readonly string[];
  /** The times of all steps count from here, in milliseconds. */
  readonly epoch: string;
  readonly start_ms: readonly number[];
  /** Until its result was there; null while there is none. */
  readonly took_ms: readonly (number | null)[];
  /** Beginning of what went in: text, or hexadecimal for bytes that are none. Null: nothing did. */
  readonly input: readonly (string | null)[];
  /** Length in bytes; negative if it is no text. */
  readonly input_bytes: readonly number[];
  /** The same for what came out. */
  readonly result: readonly (string | null)[];
  readonly result_bytes: readonly number[];
  readonly failures: readonly {
    readonly row: number;
    readonly code: number;
    readonly message: string;
  }[];
  readonly called: readonly ({ readonly row: number } & CalledLink)[];
  /** When a sleep ends, or a call that is sent for later begins. */
  readonly until: readonly { readonly row: number; readonly at: string }[];
}

/** Whom a step called, or attached to. The id is null until the call is recorded. */
export interface CalledLink {
  readonly id: string | null;
  readonly target: TargetView | null;
}

export interface FailedAttempt extends FailureView {
  readonly at: string;
}

/** What takes time: steps, the `queue` before the first attempt, and all `between` steps. */
export type SpentOn =
  | Extract<StepKind, "run" | "call" | "attach" | "sleep" | "get-promise" | "signal">
  | "queue"
  | "between";

/** `GET /stet/invocations/{id}/timing` */
export interface TimingView {
  readonly as_of: string;
  /** Follows the sentence of the invocation; may be empty. */
  readonly sentence: readonly SentencePart[];
  /** The steps that decided how long it took; below a long call, those of what it called. */
  readonly path: readonly PathStep[];
  /** Of other invocations of its handler; null if fewer than three are known. */
  readonly usual: HandlerSteps | null;
}

/** Steps whose names differ only in words with digits count as one, with `…` for these. */
interface NamedSteps {
  readonly kind: SpentOn;
  /** Of a call: `Service / handler`. Empty for awakeables. */
  readonly name: string;
  readonly count: number;
  readonly failed_tries: number;
}

export interface PathStep extends NamedSteps {
  readonly invocation: string;
  /** How many calls lie between it and the invocation that was asked for. */
  readonly depth: number;
  /** Place in the journal of the longest of them. */
  readonly index: number | null;
  readonly took_ms: number;
  readonly usual_ms: number | null;
}

/** `GET /stet/services/{service}/handlers/{handler}/steps` */
export interface HandlerSteps {
  /** Invocations that were read: the latest that have succeeded, at most 100. */
  readonly sampled: number;
  readonly median_ms: number | null;
  /** By `total_ms`, the largest first. */
  readonly steps: readonly UsualStep[];
}

export interface UsualStep extends NamedSteps {
  readonly total_ms: number;
  /** Of one step; where an invocation has several, of their mean. */
  readonly median_ms: number;
  readonly p95_ms: number;
  /** Its part in the critical paths, from 0 to 1. */
  readonly share: number;
  readonly slowest: { readonly invocation: string; readonly index: number | null };
}

/** `GET /stet/invocations/{id}/state` */
export interface StateHistory {
  readonly as_of: string;
  /** When its first attempt began; if none has, now. */
  readonly before: readonly PastValue[];
  /** While it ran, in their order. */
  readonly changes: readonly StateChange[];
  /** There are more than 1,000 names, or 10,000 changes. */
  readonly is_cut: boolean;
}

export interface PastValue {
  readonly name: string;
  /** Null if it was not set, or is unknown. */
  readonly value: {
    /** Its beginning: text, or hexadecimal for bytes that are none. */
    readonly text: string;
    readonly bytes: number;
    readonly is_text: boolean;
    readonly is_whole: boolean;
  } | null;
  /**
   * `read`: the invocation itself has read it. `earlier`: an earlier one has written or read it.
   * `later`: a later one has read it. `now`: no kept journal has changed it since. All but `read`
   * miss changes by operators, and by invocations that are forgotten.
   */
  readonly source: "read" | "earlier" | "later" | "now" | "unknown";
  /** Whose journal says so. */
  readonly invocation: string | null;
}

export interface StateChange extends Pick<PastValue, "value"> {
  readonly invocation: string;
  readonly index: number;
  readonly at: string;
  /** Null: all values were cleared. */
  readonly name: string | null;
}

/** `GET /stet/objects/{service}`: objects that have state, a holder or a queue, in no order. */
export interface ObjectList {
  readonly as_of: string;
  readonly objects: readonly ListedObject[];
  /** Give it as `after` for the next ones; null at the end. */
  readonly next_page: string | null;
}

/** An object as one line. */
export interface ListedObject {
  readonly key: string;
  readonly scope: string | null;
  readonly state_keys: number;
  readonly state_bytes: number;
  /** Invocation that holds the lock. */
  readonly holder: string | null;
  /** Invocations behind it. */
  readonly waiting: number;
}

/** `GET /stet/objects/{service}/{key}`; workflows are alike. */
export interface ObjectView {
  readonly as_of: string;
  readonly service: string;
  readonly key: string;
  readonly scope: string | null;
  /** To be given with a change of the state, which is not made if it is another one by then. */
  readonly version: string;
  readonly state: readonly StateValue[];
  readonly state_bytes: number;
  /** There are more than the first 1,000 values. */
  readonly has_more_state: boolean;
  readonly holder: InvocationLink | null;
  /** The holder cannot go on by itself: what runs it was removed. Earlier builds leave it out. */
  readonly has_lost_holder?: boolean;
  /** All who wait for the lock. */
  readonly waiting: number;
  /** The first 100 of them. */
  readonly queue: readonly QueuedView[];
  readonly promises: readonly PromiseView[];
  /** Left out unless it has state that can expire. */
  readonly expiry?: ObjectExpiry | undefined;
}

export interface StateValue {
  readonly name: string;
  /** Its beginning: text, or hexadecimal for bytes that are none. */
  readonly value: string;
  readonly bytes: number;
  readonly is_text: boolean;
  /** `value` is all of it. */
  readonly is_whole: boolean;
}

/** A waiter for a lock: an invocation, or a change of the state by an operator. */
export type QueuedView =
  | ({ readonly kind: "invocation" } & InvocationLink)
  | { readonly kind: "state-change" };

export interface PromiseView {
  readonly name: string;
  readonly state: "open" | "resolved" | "rejected";
  /** The beginning of its value. */
  readonly value: string | null;
  readonly failure: { readonly code: number; readonly message: string } | null;
  /** Handlers that wait for it. */
  readonly waiting: number;
}

/**
 * Events of `GET /stet/changes`, by name; `data` is JSON. At most four a second. After a lost
 * connection, a client resumes with `Last-Event-ID` at any node, as browsers do by themselves.
 */
export interface ChangeEvents {
  /** With `?invocation=`: it does something else than before. */
  readonly invocation: InvocationView;
  /** With `?invocation=`: steps that are new, or have a result now; the first time all of them. */
  readonly steps: { readonly length: number; readonly steps: StepColumns };
  /** Without: these invocations have changed. With `more`, others have as well: load lists anew. */
  readonly changed: { readonly ids: readonly string[]; readonly more: boolean };
  /** Events are lost, as the reader was too slow or away for too long: load everything anew. */
  readonly reload: Readonly<Record<string, never>>;
  /** With `?invocation=`: it has ended and nothing follows; close the stream. */
  readonly end: Readonly<Record<string, never>>;
}

/** Body of `POST /stet/invocations`. */
export interface CallBody {
  readonly service: string;
  readonly handler: string;
  /** Of an object or workflow. */
  readonly key?: string;
  readonly scope?: string;
  readonly limit_key?: string;
  /** Any JSON; left out: no input. */
  readonly input?: unknown;
  /** Instead of `input`, for handlers that take something else. */
  readonly input_base64?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly idempotency_key?: string;
  /** Such as `10s`. */
  readonly delay?: string;
}

/** Answer to `POST /stet/invocations`, as soon as the call is durable. */
export interface Called {
  readonly id: string;
  /** False: the idempotency key, or workflow, has this invocation already. */
  readonly is_new: boolean;
}

/** `GET /stet/invocations/{id}/result`: one of both, or neither while it has not ended. */
export interface InvocationOutcome {
  readonly value_base64?: string;
  readonly failure?: { readonly code: number; readonly message: string };
}

/** Body of `POST /stet/invocations/{id}/complete`: one of the first three, and of the others. */
export interface CompleteBody {
  readonly awakeable?: string;
  readonly promise?: string;
  /** Place in the journal, or name, of a `run` step that has no result. */
  readonly step?: number | string;
  /** Any JSON; `null` is a value. */
  readonly value?: unknown;
  /** Message of the failure that the handler sees. */
  readonly failure?: string;
}

/** Answer to `POST /stet/invocations/{id}/complete`. */
export interface Completed {
  readonly completed:
    | { readonly awakeable: string }
    | { readonly promise: string }
    | { readonly step: number };
}

/** Body of `POST /stet/invocations/{id}/rerun`. */
export interface RerunBody extends Pick<CompleteBody, "value" | "failure"> {
  /** Place in the journal, or name: it runs again, or gets `value` or `failure`. */
  readonly step?: number | string;
  /** Any JSON; left out: the same input. */
  readonly input?: unknown;
  readonly input_base64?: string;
  /** Of the new input; left out: what the handler takes. */
  readonly content_type?: string;
  readonly deployment?: string;
  /** Also if the state has changed since the kept steps used it. */
  readonly force?: boolean;
}

/** `GET /stet/payloads`: in base64; what is empty or no longer kept is left out. */
export interface PayloadPage {
  readonly payloads: Readonly<Record<string, Partial<Record<"input" | "result", string>>>>;
  /** Ids for which the answer had no room. */
  readonly left: readonly string[];
}

/** The new invocation. */
export interface Rerun {
  readonly id: string;
}

/**
 * Answer to `POST /services/{service}/state?wait=5s`. If the state is another one than expected, it
 * is 409 `STATE_CHANGED`, and nothing is written; 202 if the object is still busy after the wait:
 * the change stays in the queue.
 */
export interface StateWritten {
  /** Of the new state. */
  readonly version: string;
}

/** Answer to `GET /stet/services/{service}/settings`. */
export interface ServiceSettings {
  readonly settings: readonly ServiceSetting[];
}

export interface ServiceSetting {
  /** As `PATCH /services/{service}` calls it. */
  readonly name: string;
  readonly value: string | number | boolean;
  /**
   * `service`: set in its code; `operator`: changed since by an operator; `server`: the default;
   * `limit`: the service wants more than the server allows; `transport`: cannot apply to this
   * deployment.
   */
  readonly from: "service" | "operator" | "server" | "limit" | "transport";
  /** Those that say something of their own, which counts for them. */
  readonly handlers: readonly string[];
  readonly can_change: boolean;
}

export interface TraceView {
  readonly id: string;
  /** In the tracing tool; null without `tracing-link-template`, or if the trace is not sampled. */
  readonly url: string | null;
}
