/** The replies of `/stet/releases`. A release is named by the id of its deployment. */
import type { ExpiryForecast } from "./expiry.ts";

/** `superseded`: another deployment of its services was registered without a share. */
export type ReleaseState = "running" | "promoted" | "rolled-back" | "superseded";

/** What the calls on one side of a release did. */
export interface SideFigures {
  readonly calls: number;
  /** Calls with a failed attempt. */
  readonly failed: number;
  /** Calls that ended with an error, or that their retry policy has killed. */
  readonly terminal: number;
  /** Calls that ended with a result. */
  readonly succeeded: number;
  /** The geometric mean of the durations of first attempts; null if none was timed. */
  readonly typical_ms: number | null;
}

/** Both sides, over the calls that began while the release had one share. */
export interface ReleaseFigures {
  /** Such as `Cart/add`; null for all handlers together. */
  readonly handler: string | null;
  readonly percent: number;
  /** Only what happened in the last one to two minutes. */
  readonly is_recent: boolean;
  readonly new: SideFigures;
  readonly old: SideFigures;
}

/** One change of a release. The first one is its start. */
export interface ReleaseChangeReply {
  readonly at: string;
  /** The state and share after the change. */
  readonly state: ReleaseState;
  readonly percent: number;
  readonly by: "operator" | "stet";
  readonly reason?: string | undefined;
  /** What Stet has based its decision on. */
  readonly figures?: ReleaseFigures | undefined;
}

/** What `GET /deployments` says of the last release of a deployment. */
export interface ReleaseSummary {
  readonly state: ReleaseState;
  /** Its share of new calls. */
  readonly percent: number;
}

export interface ReleaseReply extends ReleaseSummary {
  readonly deployment_id: string;
  /** Without its query. */
  readonly address: string;
  readonly services: readonly string[];
  /** The deployments that served these services when the release began. */
  readonly old_deployment_ids: readonly string[];
  /** The shares that Stet goes through before it promotes; empty if an operator decides. */
  readonly steps: readonly number[];
  readonly step_time: string;
  readonly min_calls: number;
  readonly auto_rollback: boolean;
  readonly max_slowdown: number;
  /** Sentences about what differs between the sides, and when it takes effect. */
  readonly notes: readonly string[];
  readonly history: readonly ReleaseChangeReply[];
  /** Of a running release, at its present share: all handlers together, then each one. */
  readonly figures?: readonly ReleaseFigures[] | undefined;
  /** Of a running release: why it does not go on yet, as a sentence. */
  readonly waits_for?: string | undefined;
  /** Nodes that did not answer: their calls are not counted, and they may not know of a change. */
  readonly silent_nodes?: readonly number[] | undefined;
  /** Of a promotion: the objects that it lets expire sooner. */
  readonly expiry?: readonly ExpiryForecast[] | undefined;
}

/** `GET /stet/releases`, newest first. */
export interface ReleaseList {
  readonly releases: readonly ReleaseReply[];
}

/** `POST /stet/releases/{deployment}/move-back` handles one page of invocations. */
export interface MoveBackRequest {
  /** Check them, and change nothing. */
  readonly dry_run?: boolean | undefined;
  /** Also move and resume those that an operator has paused. */
  readonly resume_paused?: boolean | undefined;
  /** `next` of the page before. */
  readonly after?: string | undefined;
  /** From 1 to 100; 50 if left out. */
  readonly limit?: number | undefined;
}

/**
 * - `movable`: only in a dry run. It passes the replay check.
 * - `moved`: it continues on the old deployment.
 * - `incompatible`: it fails the replay check, and stays as it was.
 * - `kept-paused`: it passes, but an operator has paused it. See `resume_paused`.
 * - `skipped`: it could not be checked or paused now, and stays as it was.
 * - `ended`: it has completed meanwhile.
 * - `left-paused`: the request has paused it, or may have, and could not resume it.
 */
export type MoveOutcome =
  | "movable"
  | "moved"
  | "incompatible"
  | "kept-paused"
  | "skipped"
  | "ended"
  | "left-paused";

export interface InvocationMove {
  readonly id: string;
  /** Such as `Cart/7/add`. */
  readonly target: string;
  /** Before the request, as `sys_invocation` has it. */
  readonly status: string;
  /** The deployment that takes the calls of its service now; null if there is none. */
  readonly to: string | null;
  readonly outcome: MoveOutcome;
  /** Why it was not moved. It may have several lines, and quote payloads. */
  readonly reason?: string | undefined;
}

export interface MoveBackReply {
  /** In the order of their ids. */
  readonly invocations: readonly InvocationMove[];
  /** How many come after this page. */
  readonly remaining: number;
  /** `after` for the next page; null on the last one. */
  readonly next: string | null;
}
