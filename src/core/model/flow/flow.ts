/** The flow-control types of rules and calls. `state-machine/flow-control/` enforces them. */
import type { Failure } from "../failure.ts";
import type { CallGroup } from "./group.ts";

/**
 * The built-in unit that counts calls: each start of a call costs one. It is implicit, and never
 * appears in a call's cost.
 */
export const CALLS_UNIT = "calls";

/** Whole amounts of units that users name, such as tokens. Each unit appears once. */
export type CostAmounts = readonly (readonly [unit: string, count: number])[];

/** The range of priorities. A lower number is more urgent. */
export const PRIORITIES = { min: 1, usual: 3, max: 5 } as const;

/** The concurrency of a rule that sets no concurrency limit. Users can set up to 2^32 - 1. */
export const UNLIMITED_CONCURRENCY = 2 ** 32;

/**
 * A rate limit: the calls that start within any window of `periodMs` may cost at most `count` units
 * in total.
 */
export interface Rate {
  readonly unit: string;
  readonly count: number;
  readonly periodMs: number;
  /**
   * The most units that calls starting at the same moment may cost in total. The default is a tenth
   * of `count`.
   */
  readonly burst?: number | undefined;
}

/** From `fromMs` on, local time is UTC plus `minutes`. */
export interface ZoneOffset {
  readonly fromMs: number;
  readonly minutes: number;
}

/**
 * A quota: the calls that start within one calendar hour, day or month may cost at most `count`
 * units in total.
 */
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
  /** The rate limits, at most one for each unit and period. */
  readonly rates: readonly Rate[];
  /** The budgets, at most one for each unit and period. */
  readonly budgets: readonly Budget[];
  /**
   * The fair-queueing weight of this limit path relative to its sibling paths, as a whole number.
   * The default is 1.
   */
  readonly weight?: number | undefined;
  readonly maxWaiting?: number | undefined;
  /** When more than `maxWaiting` calls wait, the oldest is refused instead of the new one. */
  readonly dropsOldest?: boolean | undefined;
  readonly maxWaitMs?: number | undefined;
  /** When a budget is spent, calls are refused instead of waiting for the next period. */
  readonly refusesWhenSpent?: boolean | undefined;
  /**
   * An invocation keeps its concurrency slot from its first start to its end, even while it is
   * suspended.
   */
  readonly holdsUntilEnd?: boolean | undefined;
  /**
   * If the error message of a failed attempt contains one of these words, the limit starts no calls
   * under this path for a while.
   */
  readonly backOffOn: readonly string[];
}

/** The flow-control data of a call, computed by the node that prepared the call. */
export interface CallFlow {
  /** The path of the limit that the call counts against, with one to three components. */
  readonly limit?: string | undefined;
  /**
   * The units, such as tokens, that each start of the call reserves from the rates and budgets of
   * its limit and scope. The implicit unit `calls` is not listed.
   */
  readonly cost: CostAmounts;
  /**
   * The requested priority; a lower number is more urgent. If undefined, the call has the priority
   * of the calling invocation, or else the default.
   */
  readonly priority?: number | undefined;
  readonly group?: CallGroup | undefined;
  /**
   * Identifies the end user whose groups the call joins. A rerun stays in them, and so does a call
   * that the handler sends itself.
   */
  readonly user?: string | undefined;
  /**
   * The tenant to which the call is confined, because it or one of its callers was made with a
   * tenant's or an end user's token. `security/tenant.ts` reads it.
   */
  readonly tenant?: string | undefined;
  /** True if the called service has `stet.scope = "shared"`. Needs `tenant-calls`. */
  readonly isShared?: boolean | undefined;
  /** The level under which the call's scope counts, if a limit has the scope's name. */
  readonly scopeLevel?: string | undefined;
  /**
   * True if the call acquires capacity under its scope's limit first, and then under its own limit.
   * Otherwise it acquires them in alphabetical order. Only data format 5 reads this flag.
   */
  readonly isScopeFirst?: boolean | undefined;
  /**
   * Whether a limit may refuse the call when it arrives, or never. Set only for calls made from
   * ingested records, such as Kafka records (see `calls/ways-in.ts`), and for a job's `onFailure`.
   */
  readonly refusable?: "on-arrival" | "never" | undefined;
}

/**
 * The cost that a scheduled call gets if its input lacks the cost field, which can happen after its
 * handler has changed. It exceeds every rate and budget, so the call fails instead of running
 * uncounted.
 */
export const UNREADABLE_COST = Number.MAX_SAFE_INTEGER;

/** The header with which a caller requests a priority. */
export const PRIORITY_HEADER = "stet-priority";

/** The metadata key under which a refusal gives the seconds to wait before a retry. */
export const RETRY_AFTER_METADATA_KEY = "retry-after";

/** The built-in service whose handlers `acquire` and `release` permits. */
export const LIMITS_SERVICE = "stet.limits";

/**
 * The permission that the invoker receives when flow-control limits allow an invocation to proceed.
 */
export interface LimitGrant {
  /** Log index of the record that made the grant. */
  readonly index: number;
  /**
   * The timestamp of the log record that made the grant. It is a time at which the partition's
   * leader is known to have still been the leader.
   */
  readonly atMs: number;
  /**
   * If the invoker asked for permission to retry, the sequence number of the request that this
   * grant answers.
   */
  readonly askNumber: number | undefined;
  /**
   * True if the invoker must report when the deployment has started the attempt, because a rate,
   * budget or back-off counts starts.
   */
  readonly owesReport: boolean;
  /** If an error message contains one of these words, the invocation's limits back off. */
  readonly backOffOn: readonly string[];
  /** True if reports may say what a failure concerns, which needs format 7. */
  readonly isolatesFailures?: boolean | undefined;
  readonly refusedPermits?: RefusedPermits | undefined;
}

/** The open permits that a spent budget has refused to pay for again, and the last refusal. */
export interface RefusedPermits {
  readonly names: readonly string[];
  readonly failure: Failure;
}

/** What a failure can concern, besides the one permit whose name it gives. */
export const CONCERNS = {
  /** The limits of the handler and its scope. */
  handler: "handler",
  none: "none",
  /** The permits around single steps, none of which has started. Only the invoker says this. */
  steps: "steps",
} as const;

/** An error for which no provider has billed, such as a 429. */
export interface BackOffError {
  /**
   * The word of a rule's `back_off_on` that the message contains. That rule's level then starts no
   * calls for a while. It is empty if the error holds back no other call.
   */
  readonly word: string;
  /** The time to back off, if the error specifies it. */
  readonly delayMs?: number | undefined;
  /** A permit's name, or one of `CONCERNS`. Without it, all of the call's limits hear of it. */
  readonly concerns?: string | undefined;
  /** The steps under these permits have failed in the same attempt, and were not billed either. */
  readonly spared?: readonly string[] | undefined;
}

/**
 * Describes a failed attempt for flow control. It is stored apart from the attempt's error, which
 * may be encrypted.
 */
export interface AttemptFailureReport extends Omit<BackOffError, "word"> {
  /** The retry is so far off that other calls may use the invocation's slots meanwhile. */
  readonly freesSlots: boolean;
  /** The attempt did not reach its deployment. */
  readonly neverStarted: boolean;
  /**
   * The attempt has ended without a word from its handler, so the journal may lack a step that has
   * started. Needs format 8.
   */
  readonly mayLackSteps?: boolean | undefined;
  /** Set if the failure is a `BackOffError`. */
  readonly word?: string | undefined;
}
