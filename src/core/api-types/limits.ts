/** How much of the limits is in use, and why calls wait for them. */

export type LimitCause = "concurrency" | "rate" | "budget" | "back-off";

/** Where a call stands in the queue of a limit. */
export interface LimitPlace {
  /** The level that holds it up, such as `openai/acme`. */
  readonly path: string;
  /** The pattern of the rule of that level. */
  readonly rule: string | null;
  /** Null if it only waits for its turn. */
  readonly cause: LimitCause | null;
  /** What the rule allows: a number of slots, or a rate or budget such as `500/1m`. */
  readonly allows: string | null;
  /** 1 if it is next at that level. An estimate, since later calls of other keys get turns too. */
  readonly position: number | null;
  /** About when it may go. Null if that depends on when other calls end, or on how they end. */
  readonly expected_at: string | null;
  /** If it waits for a budget: when that begins its next period. */
  readonly resets_at?: string | undefined;
  /**
   * Its scope, if it stays there while earlier calls of that scope wait for the limit `path`. What
   * that limit lacks is not known then.
   */
  readonly held_in?: string | undefined;
}

/** `until-end` is a slot that its call keeps while it is suspended or paused. */
export type HoldKind = "slot" | "until-end" | "permit";

/** A call that holds a slot of a level. */
export interface SlotHolder {
  readonly id: string;
  /** `Service/handler`, or `Service/key/handler`. */
  readonly target: string;
  readonly kind: HoldKind;
  /** Null if the call began before its scope had a rule. */
  readonly since: string | null;
  /** Set for a lease: the slot goes back then, unless the call has started. */
  readonly lease_until: string | null;
  /** Such as `runs`, `is paused` or `waits for a permit of openai`. */
  readonly doing: string;
}

/** A rate or a budget of a level. */
export interface AmountUse {
  readonly kind: "rate" | "budget";
  /** As rules write it, such as `500/1m`. */
  readonly name: string;
  readonly count: number;
  /** More than `count` if calls have used more than they had reserved. */
  readonly used: number;
  /** When a budget begins its next period. */
  readonly resets_at: string | null;
}

/** A level such as `openai` or `openai/acme`. */
export interface LevelUse {
  readonly path: string;
  readonly rule: string | null;
  readonly concurrency: number | null;
  /** Slots in use. */
  readonly running: number;
  /** Calls that wait at this level or below it. */
  readonly waiting: number;
  readonly oldest_at: string | null;
  /** What this level itself lacks for a waiting call. */
  readonly cause: LimitCause | null;
  /** While calls wait for a budget of this level: when it begins its next period. */
  readonly resets_at?: string | null;
  /** Some of those that hold its slots, if the request has asked for them. */
  readonly holders?: readonly SlotHolder[] | undefined;
  readonly amounts: readonly AmountUse[];
  /** From a rejection until a call succeeds. The next call may try at `until`. */
  readonly back_off: { readonly since: string; readonly until: string } | null;
}

/** All levels of a rule. */
export interface RuleUse {
  readonly pattern: string;
  /** The pattern as its author wrote it, if `pattern` has hashes of it. */
  readonly written?: string | undefined;
  readonly level_count: number;
  /** Of the level with the most. */
  readonly running: number;
  readonly waiting: number;
  /** Those of them at a level that itself lacks something; the others wait for another rule. */
  readonly held: number;
  readonly oldest_at: string | null;
  /** Each of the level that has used the most of it. */
  readonly amounts: readonly AmountUse[];
  /** Its busiest levels. */
  readonly levels: readonly LevelUse[];
}

/** The last minutes of a rule, oldest first. Steps of which nothing is known are 0. */
export interface RuleHistory {
  readonly pattern: string;
  readonly waiting: readonly number[];
  /** The highest use at any level, by the kind and name of each amount: `rate 500/1m`. */
  readonly used: Readonly<Record<string, readonly number[]>>;
}

/** `GET /stet/limits/usage?rule=&levels=&holders=` */
export interface LimitUsage {
  readonly as_of: string;
  /** Only those that are in use. */
  readonly rules: readonly RuleUse[];
  readonly history: readonly RuleHistory[];
  readonly history_step_ms: number;
}
