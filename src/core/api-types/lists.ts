/**
 * The responses of `GET /stet/summary` and `GET /stet/invocations`. This file has only types, so
 * that the console can import it.
 */
import type { InvocationDisplayState } from "#core/filter-words/index";

/** The progress of building the invocation index, which counts and lists are computed from. */
export interface IndexProgress {
  /** The completed fraction, from 0 to 1. */
  readonly part: number;
  /** The number of invocations indexed so far. Always 0 for a restricted token. */
  readonly invocations: number;
}

/** The number of invocations in each state. States without any are omitted. */
export type StateCounts = Readonly<Partial<Record<InvocationDisplayState, number>>>;

/**
 * The response to `GET /stet/summary`: invocation counts, handler statistics and failure causes.
 */
export interface InvocationSummary {
  /**
   * The time of the summary. Like all times here, it is an ISO 8601 string such as
   * `2026-12-22T08:30:00.000Z`.
   */
  readonly as_of: string;
  /** Null once the index is built. Until then, only unfinished invocations are counted. */
  readonly indexing: IndexProgress | null;
  /** Set while the index is behind: later changes may be missing. */
  readonly behind_since?: string;
  /** A one-sentence summary, such as "4 keep failing, 5 wait for their turn." */
  readonly sentence: string;
  readonly counts: StateCounts;
  /** At most 500 handlers, those with the most unfinished invocations first. */
  readonly handlers: readonly HandlerSummary[];
  /** True if `handlers` is truncated. */
  readonly has_more_handlers: boolean;
  /** The deployments to which unfinished invocations are pinned, at most 200. */
  readonly deployments: readonly DeploymentRunCounts[];
  /**
   * Failing or stuck invocations, grouped by cause. At most 200 causes, the most important first.
   */
  readonly causes: readonly ProblemCause[];
  /**
   * Ended invocations per minute of the last hour, and per half hour of the last day. The last
   * interval is still incomplete.
   */
  readonly ended: {
    readonly last_hour: EndedInvocationCounts;
    readonly last_day: EndedInvocationCounts;
  };
  readonly due: UpcomingWorkCounts;
}

/** The number of invocations that ended in each interval. */
export interface EndedInvocationCounts extends CountSeries {
  /** For each entry of `counts`, the number that did not succeed. */
  readonly failed: readonly number[];
}

/**
 * The work that is due in each of the next 30 minutes. Sleeps and schedules are in `GET
 * /stet/outlook`.
 */
export interface UpcomingWorkCounts {
  /** Calls that were sent with a delay. */
  readonly starts: CountSeries;
  /** The next attempt of each invocation that keeps failing. */
  readonly retries: CountSeries;
  /**
   * The peak of delayed calls: the handler and the minute in which the most are due, and their
   * count.
   */
  readonly most: {
    readonly service: string;
    readonly handler: string;
    readonly count: number;
    readonly at: string;
  } | null;
}

/** The statistics of a handler, over all keys. */
export interface HandlerSummary {
  readonly service: string;
  readonly handler: string;
  readonly counts: StateCounts;
  readonly last_5_minutes: CompletionStats;
  readonly last_hour: CompletionStats;
  readonly last_day: CompletionStats;
  /** Ended invocations in each of the last 60 minutes, the oldest first. */
  readonly per_minute: readonly number[];
}

/** Statistics of the invocations that ended in a time window. */
export interface CompletionStats {
  readonly ended: number;
  /** The number of ended invocations that did not succeed. */
  readonly failed: number;
  readonly per_second: number;
  /** The median duration from the first attempt to the end, or null if no invocation has ended. */
  readonly median_ms: number | null;
  readonly p95_ms: number | null;
}

/** Statistics of a handler's successful invocations. */
export interface TypicalRunStats {
  /** The median duration of the latest 100, from the first attempt to the end. */
  readonly median_ms: number;
  /** The id of the latest successful invocation, other than the one being viewed. */
  readonly latest: string | null;
}

/** A deployment with the counts of its unfinished invocations. */
export interface DeploymentRunCounts {
  readonly id: string;
  /** The unfinished invocations that are pinned to this deployment, by state. */
  readonly counts: StateCounts;
}

/** A group of invocations that have the same problem. */
export interface ProblemCause {
  /**
   * The kind of problem:
   * - `failing`, `paused`, `failed`: the invocations have the same error.
   * - `queued`: they wait for the lock of the same object key.
   * - `waiting`: they are suspended, and their deployment was removed.
   */
  readonly state: "failing" | "paused" | "failed" | "queued" | "waiting";
  /**
   * Set if the problem is a stall: calls make no progress at a limit or in a call group. Then
   * `service` and `handler` describe the oldest call, and `message` names the calls that occupy the
   * limit or group. `history` is empty, and the filter `show` selects only the oldest call and the
   * first occupants.
   */
  readonly stalled?: "limit" | "group";
  /** A stable identifier: the same problem has the same fingerprint over time. */
  readonly fingerprint: string;
  readonly count: number;
  readonly service: string;
  /**
   * The handler of the affected invocations. If they are `queued`, it is the handler that holds the
   * key's lock.
   */
  readonly handler: string | null;
  /** For `queued`, the key that is held. Otherwise null. */
  readonly key: string | null;
  /** The scope of `key`, if it has one. */
  readonly scope?: string;
  /**
   * The id of a removed deployment on which the invocations started, or of one such deployment if
   * there are several. Null unless all of them started on removed deployments.
   */
  readonly lost_deployment: string | null;
  /** The invocation that holds the key. */
  readonly held_by: string | null;
  /** The name of the step at which the invocations fail, if it has one. */
  readonly step: string | null;
  /**
   * The error message. If it differs between the invocations, the parts that vary, such as numbers,
   * are replaced by `…`. Null for `queued` and `waiting`.
   */
  readonly message: string | null;
  /** The time at which the first of the invocations entered this state. */
  readonly since: string;
  /**
   * The number of invocations with this problem in each minute of the last hour, aligned with
   * `ended.last_hour`. For `failed`, it counts those that failed in that minute.
   */
  readonly history: readonly number[];
  /**
   * The trend over the last five minutes. `over` means that no invocation has failed for half an
   * hour.
   */
  readonly trend: "growing" | "steady" | "recovering" | "over";
  /** Present if an operator has marked the cause as known. */
  readonly known?: KnownCauseNote;
  readonly first_at: string;
  readonly last_at: string;
  /** The earliest next attempt of any invocation in the group. */
  readonly next_try_at: string | null;
  /** The ids of up to three invocations of the group, those that were active most recently. */
  readonly ids: readonly string[];
  /** Filter words that list all invocations of the group. */
  readonly show: string;
}

/** An operator's note on a cause, set by `PUT /stet/known-causes/{fingerprint}`. */
export interface KnownCauseNote {
  readonly note: string;
  readonly by: string | null;
  readonly at: string;
  readonly until: string;
}

/** A page of the invocation ids that a bulk operation selects. */
export interface SelectedInvocationIdPage {
  readonly ids: readonly string[];
  /** The cursor of the next page, or null on the last page. */
  readonly next_page: string | null;
}

/**
 * The response to `GET /stet/invocations?show=&sort=&after=&limit=`: one page of matching
 * invocations.
 */
export interface InvocationList {
  readonly as_of: string;
  /** Null once the index is built. Until then, only unfinished invocations are listed. */
  readonly indexing: IndexProgress | null;
  /** Set while the index is behind: later changes may be missing. */
  readonly behind_since?: string;
  readonly invocations: readonly ListedInvocation[];
  /** Pass this as `after` to get the next page. Null on the last page. */
  readonly next_page: string | null;
  /** The number of invocations that match the filter. */
  readonly count: number;
  /** The number of all invocations, regardless of the filter. */
  readonly total: number;
  /** The number of matches in each state, ignoring the filter's state words. */
  readonly states: StateCounts;
  /**
   * Whether `contains:` searches inputs and results. It does not if the role may not read payloads,
   * if contents are encrypted, or if the search is turned off. Missing while the index is being
   * built.
   */
  readonly searches_payloads?: boolean;
  /** Explains why `contains:` did not search inputs and results. */
  readonly search_notice?: string;
  /**
   * A histogram of when the matching invocations were accepted. Null if the request has `after`.
   */
  readonly over_time: CountSeries | null;
}

/** A time series of counts, for a small chart. */
export interface CountSeries {
  readonly from: string;
  readonly step_ms: number;
  /** One count per interval, at most 60. */
  readonly counts: readonly number[];
}

/** A business field: a value from the input, with the name that the service gives it. */
export interface BusinessField {
  readonly name: string;
  /** A string without its quotes, or any other value as JSON. */
  readonly value: string;
}

/**
 * The business fields and payload previews of an invocation. Included with `about=true`, for roles
 * that may read payloads.
 */
export interface PayloadSummary {
  readonly about: readonly BusinessField[];
  /**
   * The beginning of the input as text, or null if there is none or it is no longer retained.
   * `result` is the same for the result.
   */
  readonly input: string | null;
  readonly result: string | null;
  /** The first match of the filter's search text, with some surrounding characters. */
  readonly found: { readonly in: "input" | "result"; readonly text: string } | null;
}

/** One row of a list of invocations. */
export interface ListedInvocation
  extends IndexedInvocation,
    ListRowSentence,
    Partial<PayloadSummary> {}

/**
 * Variants of the sentence that describes an invocation's status in a list. Partition leaders of
 * earlier versions send only `sentence`.
 */
export interface ListRowSentence extends Pick<IndexedInvocation, "sentence"> {
  /**
   * The invocation's status sentence, without the general explanation of its state and without the
   * final period.
   */
  readonly short_sentence?: string;
  /**
   * True if the status sentence begins with the invocation's error, rather than with something
   * else, such as a removed deployment.
   */
  readonly leads_with_error?: boolean;
  /**
   * For a queued invocation, why it waits: the status sentence, cut off before the waiting time,
   * which would go stale.
   */
  readonly wait_reason?: string;
}

/** The fields of an invocation that the index stores. */
export interface IndexedInvocation {
  readonly id: string;
  readonly state: InvocationDisplayState;
  readonly service: string;
  readonly key: string | null;
  readonly handler: string;
  readonly scope: string | null;
  /**
   * The invocation's status in words, as on its own page: `Try 23 failed at “call bank”: refused.`
   */
  readonly sentence: string;
  readonly created_at: string;
  /** The start of the first attempt. */
  readonly started_at: string | null;
  /** The time of the last change of state. */
  readonly modified_at: string;
  /** The planned start time, if the invocation is scheduled. */
  readonly start_at: string | null;
  readonly ended_at: string | null;
  /**
   * The time from the first attempt to the end, or until now. Null if the invocation has not
   * started.
   */
  readonly took_ms: number | null;
  /** The number of recorded steps. */
  readonly step_count: number;
  /** The number of entries in the journal, or 0 if it is not retained. */
  readonly journal_length: number;
  /** The stored size of the journal in bytes. Null if the journal began before data format 6. */
  readonly journal_bytes: number | null;
  /** The number of attempts so far, while the invocation is running or waiting for a retry. */
  readonly tries: number | null;
  readonly next_try_at: string | null;
  /** First line of the last error, without its code. */
  readonly error: string | null;
  /** Name of the step at which the last attempt failed. */
  readonly step: string | null;
  readonly deployment: string | null;
  /** The id of the calling invocation. */
  readonly called_by: string | null;
}

/** The few fields that identify an invocation in examples. */
export type ShortInvocation = Pick<
  ListedInvocation,
  "id" | "state" | "service" | "key" | "handler" | "scope" | "created_at"
>;

/**
 * The counts of the invocations that match a filter, grouped by the properties that decide whether
 * a bulk operation can change them. Only the server uses this.
 */
export interface InvocationCountsByStatus {
  /** Null once the index is built and all invocations are counted. */
  readonly indexing: IndexProgress | null;
  readonly groups: readonly InvocationStatusCount[];
}

/** The number of invocations that a bulk operation treats alike. */
export interface InvocationStatusCount {
  /** The status as in `sys_invocation`. */
  readonly status: string;
  readonly is_workflow: boolean;
  readonly has_journal: boolean;
  readonly has_run: boolean;
  /** Only a query with `onlyRuns` computes this. */
  readonly is_restarted: boolean;
  readonly count: number;
  /** The ten oldest invocations of the group. */
  readonly examples: readonly ShortInvocation[];
}
