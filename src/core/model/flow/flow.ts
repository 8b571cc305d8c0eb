/** The flow-control types of rules and calls. `state-machine/flow-control/` enforces them. */
import type { CallGroup } from "./group.ts";

/** The unit that every start costs once. It never appears in `Units`. */
export const CALLS_UNIT = "calls";

/** Whole amounts of units that users name, such as tokens. Each unit appears once. */
export type Units = readonly (readonly [unit: string, count: number])[];

/** The range of priorities. A lower number is more urgent. */
export const PRIORITIES = { min: 1, usual: 3, max: 5 } as const;

/** The concurrency of a rule that sets no concurrency limit. Users can set up to 2^32 - 1. */
export const ANY_CONCURRENCY = 2 ** 32;

/** A rate limit: the starts within any span of `periodMs` cost at most `count` in total. */
export interface Rate {
  readonly unit: string;
  readonly count: number;
  readonly periodMs: number;
  /** The most units that may start together. The default is a tenth of `count`. */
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
   * The UTC offsets of the time zone, in order of time; empty for UTC. The first offset also
   * applies before its `fromMs`. Replicas may have different zone data, so the rule carries its
   * own.
   */
  readonly offsets: readonly ZoneOffset[];
}

/** The limits that a rule sets besides its concurrency. */
export interface FlowLimits {
  /** At most one for each unit and period. */
  readonly rates: readonly Rate[];
  /** At most one for each unit and period. */
  readonly budgets: readonly Budget[];
  /** The level's share of grants relative to its siblings, as a whole number. The default is 1. */
  readonly weight?: number | undefined;
  readonly maxWaiting?: number | undefined;
  /** Beyond `maxWaiting`, the oldest call is refused instead of the new one. */
  readonly dropsOldest?: boolean | undefined;
  readonly maxWaitMs?: number | undefined;
  /** When a budget is spent, calls are refused instead of waiting for the next period. */
  readonly refusesWhenSpent?: boolean | undefined;
  /** An invocation keeps its slot from its first start to its end. */
  readonly holdsUntilEnd?: boolean | undefined;
  /**
   * If a failed attempt's message contains one of these words, the level stops granting for a
   * while.
   */
  readonly backOffOn: readonly string[];
}

/** The flow-control data of a call, computed by the node that prepared the call. */
export interface CallFlow {
  /** The path of the limit that the call counts against, with one to three components. */
  readonly limit?: string | undefined;
  /** The units that each start reserves from its limit and its scope, in addition to one call. */
  readonly cost: Units;
  /** If undefined, the call has the priority of the calling invocation, or else the default. */
  readonly priority?: number | undefined;
  readonly group?: CallGroup | undefined;
  /**
   * Request the scope's ticket before the limit's, instead of in the order of their names. Only
   * format 5 reads this.
   */
  readonly isScopeFirst?: boolean | undefined;
  /**
   * Says when a limit may refuse the call. Set only for a numbered record of a source; see
   * `calls/ways-in.ts`.
   */
  readonly refusable?: "on-arrival" | "never" | undefined;
}

/**
 * The cost of a scheduled call whose handler has changed to read its cost from a field that the
 * input lacks. It exceeds every rate and budget, so the call fails instead of passing uncounted.
 */
export const UNREADABLE_COST = Number.MAX_SAFE_INTEGER;

/** The header with which a caller requests a priority. */
export const PRIORITY_HEADER = "stet-priority";

/** The metadata key under which a refusal gives the seconds to wait before a retry. */
export const RETRY_AFTER = "retry-after";

/** The built-in service whose handlers `acquire` and `release` permits. */
export const LIMITS_SERVICE = "stet.limits";

/** The grant that the invoker receives when limits allow an invocation to proceed. */
export interface LimitGrant {
  /** Log index of the record that made the grant. */
  readonly index: number;
  /** The time of that record. The partition's leader was still the leader at this time. */
  readonly atMs: number;
  /** The number of the retry request that this grant responds to, if any. */
  readonly askNumber: number | undefined;
  /** A rate or budget needs a report once the deployment has started the attempt. */
  readonly owesReport: boolean;
  /** The error words that make the invocation's limits back off. */
  readonly backOffOn: readonly string[];
}

/** An error that makes a limit back off. `word` is the back-off word that its message contains. */
export interface BackOffError {
  readonly word: string;
  /** The time to back off, if the error specifies it. */
  readonly delayMs?: number | undefined;
}

/**
 * The report of a failed attempt to its limits. It is separate because the error may be encrypted.
 */
export interface AttemptFailureReport {
  /** The retry is so far off that other calls may use the invocation's slots meanwhile. */
  readonly freesSlots: boolean;
  /** The attempt did not reach its deployment. */
  readonly neverStarted: boolean;
  /** The back-off word that the error contains, if any. */
  readonly word?: string | undefined;
  /** The time to back off, if the error specifies it. */
  readonly delayMs?: number | undefined;
}
