/** What the routes answer that are made for the console. Types only: pages import them. */
import type { Cause, Indexing, KnownNote, OverTime, StateCounts } from "./lists.ts";

/** `GET /stet/outlook`: what the index of invocations does not know. */
export interface Outlook {
  readonly as_of: string;
  /** Sleeps that end in each of the next 30 minutes. */
  readonly timers: OverTime;
  /** Calls that schedules make in the same minutes. */
  readonly scheduled_calls: OverTime;
  /** False if there are more of either than were counted, or if a partition did not answer. */
  readonly is_whole: boolean;
  /** The schedules that are due next, at most 5. */
  readonly next_schedules: readonly NextSchedule[];
  /** Schedules whose last call failed, at most 20; those that failed most often first. */
  readonly failing_schedules: readonly FailingSchedule[];
  /** Limits and groups at which calls stand still, at most 50. Earlier builds leave it out. */
  readonly stalls?: readonly Cause[];
  /** Of the last 7 days, the newest first; at most 50. */
  readonly changes: readonly Change[];
  /** Those rolled back in the last day, then those that are running; at most 5. */
  readonly releases: readonly ReleaseNews[];
}

/** A gradual release that the first page points to. */
export interface ReleaseNews {
  readonly deployment_id: string;
  /** Its services, such as `Cart, Orders, Stock and 2 more`. */
  readonly subject: string;
  readonly state: "running" | "rolled-back";
  readonly percent: number;
  /** When it last changed, and why. */
  readonly at: string;
  readonly reason?: string | undefined;
}

/** `GET /stet/deployments/rights`: what the client may do, so that pages offer only that. */
export interface DeploymentRights {
  readonly may_read_releases: boolean;
  /** Register and remove deployments, and change releases. */
  readonly may_change: boolean;
  readonly may_move_back: boolean;
}

export interface NextSchedule {
  readonly name: string;
  readonly at: string;
}

export interface FailingSchedule {
  readonly name: string;
  /** For marking it as known. */
  readonly fingerprint: string;
  readonly known?: KnownNote;
  readonly failures_in_row: number;
  /** It makes no more calls until it is resumed. */
  readonly is_stopped: boolean;
  readonly reason: string | null;
  /** The oldest failure in this row that the schedule remembers. */
  readonly since: string;
  readonly last_at: string;
  readonly next_at: string | null;
  /** The call that failed last; null if none could be made. */
  readonly invocation: string | null;
  readonly service: string;
}

/** Something that an operator or a pipeline has done. */
export interface Change {
  readonly at: string;
  readonly kind:
    | "deployment"
    | "release"
    | "settings"
    | "rule"
    | "schedule"
    | "operation"
    | "action";
  /** Such as `Deployment dp_… took over Payments`. */
  readonly text: string;
  /** Services that it affects; empty if that is not known. */
  readonly services: readonly string[];
  /** Null without an audit log, or for clients that may not read it. */
  readonly by: string | null;
}

/** `GET /stet/traffic` */
export interface Traffic {
  readonly as_of: string;
  readonly indexing: Indexing | null;
  /** Set while the index is behind: later changes may be missing. */
  readonly behind_since?: string;
  /** Used in the last day, or by unfinished invocations; the busiest first, at most 300. */
  readonly routes: readonly TrafficRoute[];
}

/** Calls from one source to one service. */
export interface TrafficRoute {
  readonly by: "ingress" | "service" | "subscription";
  /** The service that calls; null for other sources. */
  readonly from: string | null;
  readonly to: string;
  /** Accepted in the last minute. */
  readonly calls: number;
  /** Of them, those that have failed. */
  readonly failed: number;
  /** Unfinished ones, however old. */
  readonly counts: StateCounts;
  /** Of them, those that keep failing, are paused, or have been queued for more than 10 s. */
  readonly blocked: number;
}
