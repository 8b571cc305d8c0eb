/** The replies of `/stet/schedules`. */
import type { FiringCause, ScheduleResult } from "#core/model/index";

/** A time at which a schedule makes a call. */
export interface ScheduleFiringReply {
  readonly due: string;
  readonly cause: FiringCause;
}

export interface ScheduleFiringResult extends ScheduleFiringReply {
  readonly outcome: ScheduleResult["outcome"];
  readonly at: string;
  readonly invocation_id: string | null;
  readonly reason: string | null;
  /** If several due times in a row were missed, this is the last of them. */
  readonly until?: string;
}

export interface ScheduleReply {
  readonly name: string;
  readonly state: "active" | "paused" | "stopped" | "finished";
  readonly sentence: string;
  /**
   * The sentence without the next due time, or null if nothing else is to be said. Nodes of 0.4.0
   * leave it out.
   */
  readonly activity?: string | null;
  /** Says why `next` is null, and is null otherwise. Nodes of 0.4.0 leave it out. */
  readonly idle_reason?: string | null;
  readonly when: string;
  readonly next: string | null;
  readonly paused_at: string | null;
  readonly running: readonly (ScheduleFiringReply & {
    readonly invocation_id: string;
    readonly started_at: string;
  })[];
  readonly waiting: readonly ScheduleFiringReply[];
  readonly backfill: { readonly next: string; readonly until: string } | null;
  readonly results: readonly ScheduleFiringResult[];
  readonly calls: number;
  readonly failures_in_row: number;
  readonly revision: number;
  readonly created_at: string;
  readonly modified_at: string;
  /**
   * The next due times. They are omitted in lists of schedules, and by nodes of earlier versions.
   */
  readonly upcoming?: readonly string[];
  /** The schedule's definition, in the form that a client can send back unchanged. */
  readonly definition: Readonly<Record<string, unknown>> & {
    readonly call: string;
    readonly scope?: string | undefined;
    readonly zone?: string | undefined;
    readonly set?: string | undefined;
    readonly at?: readonly string[] | undefined;
    readonly headers?: Readonly<Record<string, string>> | undefined;
  };
}

/** `GET /stet/schedules` */
export interface ScheduleList {
  readonly schedules: readonly ScheduleReply[];
  readonly next_page: string | null;
}

/** `POST /stet/schedules/{name}/trigger` */
export interface TriggerScheduleReply {
  /**
   * The triggered invocation. Null if the call has to wait for the schedule's previous call to end.
   */
  readonly invocation_id: string | null;
}

/** The reply to pausing or resuming many schedules. Both lists are sorted by name. */
export interface BulkScheduleChange {
  readonly changed: readonly string[];
  /**
   * The schedules that this request did not resume, because they were paused earlier or for another
   * reason.
   */
  readonly left_paused: readonly string[];
}

/**
 * Says how one schedule or rule changed when a client applied a declared set of schedules or rules.
 */
export interface DeclaredSetChange {
  readonly name: string;
  readonly change: "created" | "changed" | "unchanged" | "deleted";
  /** The fields that differ, if `change` is `changed`. */
  readonly fields?: readonly string[];
  /** Those of `fields` that a rule no longer has. Absent if there are none. */
  readonly removed?: readonly string[];
}

/** Lists the fields of a change for people, such as `concurrency (removed), rates`. */
export function formatChangedFields({
  fields = [],
  removed = [],
}: Pick<DeclaredSetChange, "fields" | "removed">): string {
  return fields.map((field) => (removed.includes(field) ? `${field} (removed)` : field)).join(", ");
}

/**
 * The last line of the response when a client applies a declared set of schedules or rules: the
 * changes made, or an error.
 */
export type ApplyDeclaredSetReply =
  | { readonly changes: readonly DeclaredSetChange[] }
  | { readonly error: { readonly code: string; readonly message: string } };

/** Declared schedules are in this set. Each belongs to the service that it calls. */
export const CODE_SCHEDULE_SET = "stet.code";

/**
 * `stet schedules drain` gives a declared schedule an end, and this header. The header tells the
 * next registration that the times since then are still owed, unlike those after an operator's end.
 * Its value is the first due time that the drain has prevented.
 */
export const DRAINED_HEADER = "x-drained-for-deploy";
