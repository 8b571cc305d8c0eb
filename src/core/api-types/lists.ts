/** What `GET /stet/summary` and `GET /stet/invocations` answer. Types only: pages import them. */
import type { State } from "#core/filter-words/index";

/** How far the index is that counts and lists are made from. */
export interface Indexing {
  /** From 0 to 1. */
  readonly part: number;
  /** Invocations that were read so far; 0 for a token with limits. */
  readonly invocations: number;
}

/** How many invocations are in which state; states without any are left out. */
export type StateCounts = Readonly<Partial<Record<State, number>>>;

/** `GET /stet/summary` */
export interface Summary {
  /** Times are texts such as `2026-12-22T08:30:00.000Z`. */
  readonly as_of: string;
  /** Null: everything is counted. Otherwise only what is in flight, until the index is built. */
  readonly indexing: Indexing | null;
  /** Set while the index is behind: later changes may be missing. */
  readonly behind_since?: string;
  /** All in a few words: "4 keep failing, 5 wait for their turn." */
  readonly sentence: string;
  readonly counts: StateCounts;
  /** Those with most in flight first, at most 500. */
  readonly handlers: readonly HandlerSummary[];
  /** True if there are more handlers. */
  readonly has_more_handlers: boolean;
  /** Deployments that unfinished invocations run on, or will; at most 200. */
  readonly deployments: readonly DeploymentUse[];
  /** What is wrong or stuck, grouped; what matters most first, at most 200. */
  readonly causes: readonly Cause[];
  /** The last hour by minutes, and the last day by half hours; the last step is not over yet. */
  readonly ended: { readonly last_hour: Ended; readonly last_day: Ended };
  readonly due: Due;
}

/** When invocations have ended. */
export interface Ended extends OverTime {
  /** Of `counts`, those that did not succeed. */
  readonly failed: readonly number[];
}

/** What starts in each of the next 30 minutes; `GET /stet/outlook` has sleeps and schedules. */
export interface Due {
  /** Calls that were sent with a delay. */
  readonly starts: OverTime;
  /** The next attempt of each invocation that keeps failing. */
  readonly retries: OverTime;
  /** The handler with the most delayed calls in one minute. */
  readonly most: {
    readonly service: string;
    readonly handler: string;
    readonly count: number;
    readonly at: string;
  } | null;
}

/** A handler, over all keys. */
export interface HandlerSummary {
  readonly service: string;
  readonly handler: string;
  readonly counts: StateCounts;
  readonly last_5_minutes: Pace;
  readonly last_hour: Pace;
  readonly last_day: Pace;
  /** Ended invocations in each of the last 60 minutes, the oldest first. */
  readonly per_minute: readonly number[];
}

/** What has ended in a stretch of time. */
export interface Pace {
  readonly ended: number;
  /** Of them, those that did not succeed. */
  readonly failed: number;
  readonly per_second: number;
  /** From the first attempt to the end, in milliseconds; null if none has ended. */
  readonly median_ms: number | null;
  readonly p95_ms: number | null;
}

/** How runs of a handler usually go, those that succeed. */
export interface UsualRun {
  /** Half of the latest 100 took less, from the first attempt to the end. */
  readonly median_ms: number;
  /** The latest of them, apart from the one that is looked at. */
  readonly latest: string | null;
}

/** A deployment, and what keeps it in use. */
export interface DeploymentUse {
  readonly id: string;
  /** Invocations that run on it to their end. */
  readonly counts: StateCounts;
}

/** Invocations that have the same problem. */
export interface Cause {
  /**
   * `failing`, `paused` and `failed` with an error, `queued` behind a key that is held, `waiting`
   * for something else while their deployment was removed.
   */
  readonly state: "failing" | "paused" | "failed" | "queued" | "waiting";
  /**
   * Set for the `stalls` of the outlook. They are named after their oldest call, `message` says who
   * holds what, `history` is empty, and `show` lists only that call and the first holders.
   */
  readonly stalled?: "limit" | "group";
  /** The same for the same problem, also tomorrow. */
  readonly fingerprint: string;
  readonly count: number;
  readonly service: string;
  /** For `queued`, the handler that holds the key. */
  readonly handler: string | null;
  /** The key that is held; null for others. */
  readonly key: string | null;
  /** The scope of that key, if it has one. */
  readonly scope?: string;
  /** Where they have begun, if that was removed; if there are several, one of them. */
  readonly lost_deployment: string | null;
  /** The invocation that holds the key. */
  readonly held_by: string | null;
  /** Name of the step at which it fails, if it has one. */
  readonly step: string | null;
  /** The error; what differs between them, such as numbers, is `…`. Null for `queued`. */
  readonly message: string | null;
  /** When the first of them got into this state. */
  readonly since: string;
  /** For each minute of `ended.last_hour`: how many there were; for `failed`, how many failed. */
  readonly history: readonly number[];
  /** Over the last five minutes. `over`: none has failed for half an hour. */
  readonly trend: "growing" | "steady" | "recovering" | "over";
  /** Missing unless an operator has marked it. */
  readonly known?: KnownNote;
  readonly first_at: string;
  readonly last_at: string;
  /** When the next attempt of any of them starts. */
  readonly next_try_at: string | null;
  /** The newest three. */
  readonly ids: readonly string[];
  /** Filter words that list all of them. */
  readonly show: string;
}

/** What an operator has said of a cause, by `PUT /stet/known-causes/{fingerprint}`. */
export interface KnownNote {
  readonly note: string;
  readonly by: string | null;
  readonly at: string;
  readonly until: string;
}

/** What operations find. */
export interface IdPage {
  readonly ids: readonly string[];
  /** Null at the end. */
  readonly next_page: string | null;
}

/** `GET /stet/invocations?show=&sort=&after=&limit=` */
export interface InvocationList {
  readonly as_of: string;
  /** Null: all are looked at. Otherwise only those in flight, until the index is built. */
  readonly indexing: Indexing | null;
  /** Set while the index is behind: later changes may be missing. */
  readonly behind_since?: string;
  readonly invocations: readonly ListedInvocation[];
  /** Give it as `after` for the next ones; null at the end. */
  readonly next_page: string | null;
  /** How many match. */
  readonly count: number;
  /** How many there are. */
  readonly total: number;
  /** How many match all words but those for states. */
  readonly states: StateCounts;
  /**
   * Whether `contains:` looks at inputs and results: not for roles that see no payloads, nor where
   * contents are encrypted or the search is turned off. Missing while the index is built.
   */
  readonly searches_payloads?: boolean;
  /** A sentence that says why `contains:` has not looked at them. */
  readonly search_notice?: string;
  /** When those that match were accepted; null with `after`. */
  readonly over_time: OverTime | null;
}

/** Counts for a small chart. */
export interface OverTime {
  readonly from: string;
  readonly step_ms: number;
  /** At most 60. */
  readonly counts: readonly number[];
}

/** A business field: a value of the input, by the name that its service gives it. */
export interface AboutField {
  readonly name: string;
  /** A text without its quotes; anything else as JSON. */
  readonly value: string;
}

/** What an invocation is about; with `about=true`, for roles that see payloads. */
export interface About {
  readonly about: readonly AboutField[];
  /** The beginnings of its payloads as text; null if there is none, or it is no longer kept. */
  readonly input: string | null;
  readonly result: string | null;
  /** The place where a text of the filter is first found, with some characters around it. */
  readonly found: { readonly in: "input" | "result"; readonly text: string } | null;
}

/** An invocation as one line. */
export interface ListedInvocation extends IndexedInvocation, Partial<About> {}

/** What the index knows of an invocation. */
export interface IndexedInvocation {
  readonly id: string;
  readonly state: State;
  readonly service: string;
  readonly key: string | null;
  readonly handler: string;
  readonly scope: string | null;
  /** What is going on, as its own page says it: `Try 23 failed at “call bank”: refused.` */
  readonly sentence: string;
  readonly created_at: string;
  /** When its first attempt began. */
  readonly started_at: string | null;
  /** When its state changed last. */
  readonly modified_at: string;
  /** When it is to start, if it is scheduled. */
  readonly start_at: string | null;
  readonly ended_at: string | null;
  /** From the first attempt to its end, or until now; null if it has not begun. */
  readonly took_ms: number | null;
  /** Steps that are recorded. */
  readonly step_count: number;
  /** Attempts since it runs or waits for the next one. */
  readonly tries: number | null;
  readonly next_try_at: string | null;
  /** First line of the last error, without its code. */
  readonly error: string | null;
  /** Name of the step at which the last attempt failed. */
  readonly step: string | null;
  readonly deployment: string | null;
  /** The invocation that called it. */
  readonly called_by: string | null;
}

/** An invocation in a few words. */
export type ShortInvocation = Pick<
  ListedInvocation,
  "id" | "state" | "service" | "key" | "handler" | "scope" | "created_at"
>;

/** Invocations that match, by what decides whether they can be changed; for the server itself. */
export interface InvocationGroups {
  /** Null: all are looked at. */
  readonly indexing: Indexing | null;
  readonly groups: readonly InvocationGroup[];
}

/** Invocations about which the same is known. */
export interface InvocationGroup {
  /** As in `sys_invocation`. */
  readonly status: string;
  readonly is_workflow: boolean;
  readonly has_journal: boolean;
  readonly count: number;
  /** The oldest ten. */
  readonly examples: readonly ShortInvocation[];
}
