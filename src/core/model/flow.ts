/** What rules and calls say about flow control; `state-machine/flow-control/` enforces it. */
import type { CallGroup } from "./group.ts";

/** The unit that every start costs once. It never appears in `Units`. */
export const CALLS = "calls";

/** Whole amounts of units that users name, such as tokens. Each unit appears once. */
export type Units = readonly (readonly [unit: string, count: number])[];

/** From urgent to least urgent. */
export const PRIORITIES = { min: 1, usual: 3, max: 5 } as const;

/** The concurrency of a rule that does not limit it. Users can set up to 2^32 - 1. */
export const ANY_CONCURRENCY = 2 ** 32;

/** No span of `periodMs` contains starts that cost more than `count`. */
export interface Rate {
  readonly unit: string;
  readonly count: number;
  readonly periodMs: number;
  /** How much may start at once; undefined is a tenth of `count`. */
  readonly burst?: number | undefined;
}

/** From `fromMs` on, local time is UTC plus `minutes`. */
export interface ZoneOffset {
  readonly fromMs: number;
  readonly minutes: number;
}

/** The starts of a calendar hour, day or month cost at most `count`. */
export interface Budget {
  readonly unit: string;
  readonly count: number;
  readonly per: "hour" | "day" | "month";
  /**
   * The time zone, in order of time; empty for UTC. The first also holds before its time. Replicas
   * may have different zone data, so the rule carries its own.
   */
  readonly offsets: readonly ZoneOffset[];
}

/** What a rule sets besides its concurrency. */
export interface FlowLimits {
  /** At most one for each unit and period. */
  readonly rates: readonly Rate[];
  /** At most one for each unit and period. */
  readonly budgets: readonly Budget[];
  /** Its share of turns among its siblings, a whole number; undefined is 1. */
  readonly weight?: number | undefined;
  readonly maxWaiting?: number | undefined;
  /** Beyond `maxWaiting`, the oldest call is refused instead of the new one. */
  readonly dropsOldest?: boolean | undefined;
  readonly maxWaitMs?: number | undefined;
  /** When a budget is spent, calls are refused instead of waiting for the next period. */
  readonly refusesWhenSpent?: boolean | undefined;
  /** An invocation keeps its slot from its first start to its end. */
  readonly holdsUntilEnd?: boolean | undefined;
  /** A failed attempt whose message has one of these words closes the level for a while. */
  readonly backOffOn: readonly string[];
}

/** What the node that prepared a call has found out for flow control. */
export interface CallFlow {
  /** The path of the limit that it counts against, of one to three components. */
  readonly limit?: string | undefined;
  /** What each start reserves besides one call, of its limit and of its scope. */
  readonly cost: Units;
  /** Undefined: that of the calling invocation, or the usual one. */
  readonly priority?: number | undefined;
  readonly group?: CallGroup | undefined;
  /** Only format 5 reads this. Without it, a call asks its scope and limit by their names. */
  readonly isScopeFirst?: boolean | undefined;
  /** Only a numbered record has this: until when a limit may refuse it. See `calls/ways-in.ts`. */
  readonly refusable?: "on-arrival" | "never" | undefined;
}

/**
 * The cost of a schedule's call, if its handler has come to read one that the input lacks. It fits
 * no rate or budget of its unit, so that the call fails instead of passing uncounted.
 */
export const UNREADABLE_COST = Number.MAX_SAFE_INTEGER;

/** The header in which a caller asks for a priority. */
export const PRIORITY_HEADER = "stet-priority";

/** Name of the metadata of a refusal that says after how many seconds to try again. */
export const RETRY_AFTER = "retry-after";

/** The built-in service whose handlers `acquire` and `release` permits. */
export const LIMITS_SERVICE = "stet.limits";

/** What the invoker learns when limits let an invocation go on. */
export interface LimitGrant {
  /** Index of the record that has granted it. */
  readonly index: number;
  /** The time of that record, at which its leader still led. */
  readonly atMs: number;
  /** Of the request for a retry that this answers. */
  readonly askNumber: number | undefined;
  /** A rate or budget waits to hear that the deployment has begun. */
  readonly owesReport: boolean;
  /** The words of errors on which its limits back off. */
  readonly backOffOn: readonly string[];
}

/** An error on which a limit backs off. */
export interface Rejection {
  readonly word: string;
  /** For how long, if the error says that. */
  readonly delayMs?: number | undefined;
}

/** What limits are told of a failed attempt, whose error may be encrypted. */
export interface FailureNote {
  /** The retry is so far away that others may have its slots. */
  readonly freesSlots: boolean;
  /** The attempt did not reach its deployment. */
  readonly neverStarted: boolean;
  /** The word of its error on which a limit backs off. */
  readonly word?: string | undefined;
  /** For how long, if the error says that. */
  readonly delayMs?: number | undefined;
}
