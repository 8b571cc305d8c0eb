/** Types for the usage of flow-control limits, and for the reasons why calls wait for them. */

export type LimitCause = "concurrency" | "rate" | "budget" | "back-off";

/** A waiting call's position in the queue of a limit, and the reason for its wait. */
export interface LimitQueuePosition {
  /** The level that blocks the call, such as `openai/acme`. */
  readonly path: string;
  /** The pattern of the rule that applies to the blocking level. */
  readonly rule: string | null;
  /** The exhausted limit, or null if the call is only waiting for calls ahead of it. */
  readonly cause: LimitCause | null;
  /** The rule's limit: a number of slots, or a rate or budget such as `500/1m`. */
  readonly allows: string | null;
  /**
   * 1 if the call is next at its level. This is an estimate, since later calls with other keys are
   * also served.
   */
  readonly position: number | null;
  /** The estimated start time. Null if that depends on when or how other calls end. */
  readonly expected_at: string | null;
  /** The start of the budget's next period, if the call waits for a budget. */
  readonly resets_at?: string | undefined;
  /**
   * The call's scope, if the call is held there behind earlier calls of that scope that wait for
   * the limit `path`. The `cause` is then unknown.
   */
  readonly held_in?: string | undefined;
}

/**
 * The way in which a call holds a limit. `until-end` is a slot that the call keeps while it is
 * suspended or paused.
 */
export type HoldKind = "slot" | "until-end" | "permit";

/** A call that holds a slot of a level. */
export interface SlotHolder {
  readonly id: string;
  /** `Service/handler`, or `Service/key/handler`. */
  readonly target: string;
  readonly kind: HoldKind;
  /**
   * The time since which the call has held the slot. Null if it began before its scope had a rule.
   */
  readonly since: string | null;
  /** Set for a lease: the slot is freed at this time, unless the call has started. */
  readonly lease_until: string | null;
  /** The call's current activity, such as `runs`, `is paused` or `waits for a permit of openai`. */
  readonly doing: string;
}

/** The usage of one rate or budget at a level. */
export interface QuotaUsage {
  readonly kind: "rate" | "budget";
  /** The rate or budget as written in rules, such as `500/1m`. */
  readonly name: string;
  readonly count: number;
  /** May exceed `count` if calls used more than they had reserved. */
  readonly used: number;
  /** The start of a budget's next period. */
  readonly resets_at: string | null;
}

/** The usage of one level of a limit, such as `openai` or `openai/acme`. */
export interface LevelUse {
  readonly path: string;
  readonly rule: string | null;
  readonly concurrency: number | null;
  /** Slots in use. */
  readonly running: number;
  /** The number of calls waiting at this level or below it. */
  readonly waiting: number;
  readonly oldest_at: string | null;
  /** The limit of this level that blocks a waiting call, if any. */
  readonly cause: LimitCause | null;
  /** The start of the budget's next period, while calls wait for a budget of this level. */
  readonly resets_at?: string | null;
  /** Some of the calls that hold the level's slots. Present only if requested. */
  readonly holders?: readonly SlotHolder[] | undefined;
  readonly amounts: readonly QuotaUsage[];
  /** Set from a rejection until a call succeeds. The next call may start at `until`. */
  readonly back_off: { readonly since: string; readonly until: string } | null;
}

/** The usage of a rule, over all its levels. */
export interface RuleUse {
  readonly pattern: string;
  /** The pattern as its author wrote it. Present if `pattern` contains hashed parts. */
  readonly written?: string | undefined;
  readonly level_count: number;
  /** The slots in use at the level that uses the most. */
  readonly running: number;
  readonly waiting: number;
  /**
   * The waiting calls that a level of this rule blocks. The rest of `waiting` are blocked by
   * another rule.
   */
  readonly held: number;
  readonly oldest_at: string | null;
  /** For each rate and budget, its usage at the level that has used the most. */
  readonly amounts: readonly QuotaUsage[];
  /** The rule's busiest levels. */
  readonly levels: readonly LevelUse[];
}

/** A rule's usage over the last minutes, oldest first. Intervals without data are 0. */
export interface RuleHistory {
  readonly pattern: string;
  readonly waiting: readonly number[];
  /**
   * The highest usage at any level, keyed by the kind and name of each rate or budget, such as
   * `rate 500/1m`.
   */
  readonly used: Readonly<Record<string, readonly number[]>>;
}

/** `GET /stet/limits/usage?rule=&levels=&holders=` */
export interface LimitUsage {
  readonly as_of: string;
  /** Only the rules that are in use. */
  readonly rules: readonly RuleUse[];
  readonly history: readonly RuleHistory[];
  readonly history_step_ms: number;
}
