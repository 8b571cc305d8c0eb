/** The replies of `/stet/releases`. A release is named by the id of its deployment. */
import type { ExpiryForecast } from "./expiry.ts";

/**
 * The state of a gradual release. `superseded` means that another deployment of the same services
 * was registered, and took all new calls at once.
 */
export type ReleaseState = "running" | "promoted" | "rolled-back" | "superseded";

/**
 * The outcomes of the calls that went to the new deployment of a gradual release, or of those that
 * went to the old ones.
 */
export interface ReleaseSideStats {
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

/**
 * Call statistics of the new and the old deployments in a gradual release. They cover the calls
 * that began while the new deployment's traffic share was `percent`.
 */
export interface ReleaseStats {
  /**
   * The handler that the statistics cover, such as `Cart/add`, or null for all handlers together.
   */
  readonly handler: string | null;
  readonly percent: number;
  /** The figures cover only the last one to two minutes. */
  readonly is_recent: boolean;
  readonly new: ReleaseSideStats;
  readonly old: ReleaseSideStats;
}

/**
 * One entry in the history of a gradual release: a change of its state or traffic share. The first
 * entry is the start of the release.
 */
export interface ReleaseChangeReply {
  readonly at: string;
  /** The state and share after the change. */
  readonly state: ReleaseState;
  readonly percent: number;
  readonly by: "operator" | "stet";
  readonly reason?: string | undefined;
  /** The call statistics on which Stet based this change. */
  readonly figures?: ReleaseStats | undefined;
}

/** The summary of a deployment's last release in `GET /deployments`. */
export interface ReleaseSummary {
  readonly state: ReleaseState;
  /** The release's share of new calls. */
  readonly percent: number;
}

export interface ReleaseReply extends ReleaseSummary {
  readonly deployment_id: string;
  /** The deployment's address, without its query string. */
  readonly address: string;
  readonly services: readonly string[];
  /** The deployments that served these services when the release began. */
  readonly old_deployment_ids: readonly string[];
  /**
   * The traffic shares, in percent, that Stet steps through before it promotes the new deployment.
   * Empty if an operator decides.
   */
  readonly steps: readonly number[];
  readonly step_time: string;
  readonly min_calls: number;
  readonly auto_rollback: boolean;
  readonly max_slowdown: number;
  /**
   * Sentences that say how the new deployment differs from the old ones, and when each difference
   * takes effect.
   */
  readonly notes: readonly string[];
  readonly history: readonly ReleaseChangeReply[];
  /**
   * The figures at the current share, first for all handlers together and then for each. Only for a
   * running release.
   */
  readonly figures?: readonly ReleaseStats[] | undefined;
  /** A sentence that explains why the release has not advanced yet. Only for a running release. */
  readonly waits_for?: string | undefined;
  /**
   * Nodes that did not respond. Their calls are not counted, and they may have missed a change of
   * the release.
   */
  readonly silent_nodes?: readonly number[] | undefined;
  /**
   * Forecasts of the virtual objects that expire sooner under the promoted deployment. Only in the
   * response to a promotion.
   */
  readonly expiry?: readonly ExpiryForecast[] | undefined;
}

/** `GET /stet/releases`, newest first. */
export interface ReleaseList {
  readonly releases: readonly ReleaseReply[];
}

/** `POST /stet/releases/{deployment}/move-back` handles one page of invocations. */
export interface MoveBackRequest {
  /** Only checks the invocations, and changes nothing. */
  readonly dry_run?: boolean | undefined;
  /** Also moves and resumes the invocations that an operator has paused. */
  readonly resume_paused?: boolean | undefined;
  /** The pagination cursor: `next` from the previous page. */
  readonly after?: string | undefined;
  /** The page size, from 1 to 100. The default is 50. */
  readonly limit?: number | undefined;
}

/**
 * The outcome of moving one invocation back to the old deployment:
 * - `movable`: it passes the replay check. Only in a dry run.
 * - `moved`: it continues on the old deployment.
 * - `incompatible`: it fails the replay check, and is unchanged.
 * - `kept-paused`: it passes, but an operator has paused it. See `resume_paused`.
 * - `skipped`: it could not be checked or paused now, and is unchanged.
 * - `ended`: it has completed meanwhile.
 * - `left-paused`: the request has paused it, or may have, and could not resume it.
 */
export type MoveOutcome =
  "movable" | "moved" | "incompatible" | "kept-paused" | "skipped" | "ended" | "left-paused";

export interface InvocationMove {
  readonly id: string;
  /** The invocation's target, such as `Cart/7/add`. */
  readonly target: string;
  /** The invocation's status before the request, as in `sys_invocation`. */
  readonly status: string;
  /** The deployment that takes new calls of the invocation's service, or null if there is none. */
  readonly to: string | null;
  readonly outcome: MoveOutcome;
  /**
   * The reason why the invocation was not moved. It may have several lines, and may quote payloads.
   */
  readonly reason?: string | undefined;
}

export interface MoveBackReply {
  /** Sorted by id. */
  readonly invocations: readonly InvocationMove[];
  /** The number of invocations after this page. */
  readonly remaining: number;
  /** `after` for the next page; null on the last one. */
  readonly next: string | null;
}
