import type { Sort, Term } from "./filter.ts";

/** A query over all invocations, from the console or the CLI. The response is JSON. */
export type Question =
  | SummaryQuestion
  | TrafficQuestion
  | ListQuestion
  | IdsQuestion
  | GroupsQuestion
  | UsualQuestion;

/**
 * Options of a query that clients poll. Expensive figures in a repeated response may be a few
 * seconds old.
 */
interface Renewable {
  readonly isRenewal?: boolean;
  /**
   * The maximum time to wait for the index. Until it is built, the response covers only unfinished
   * invocations.
   */
  readonly patienceMs?: number | undefined;
}

/** Requests the summary: counts, rates and the causes of problems. */
export interface SummaryQuestion extends Renewable {
  readonly kind: "summary";
  /**
   * The ids of removed deployments. A waiting invocation that started on one of them may have lost
   * its code.
   */
  readonly removed?: readonly string[];
}

/** Requests the call counts between callers and services. */
export interface TrafficQuestion extends Renewable {
  readonly kind: "traffic";
}

/** Requests the statistics of a handler's successful invocations. */
export interface UsualQuestion {
  readonly kind: "usual";
  readonly service: string;
  readonly handler: string;
  /** The id of the invocation being compared, which is not returned as the latest. */
  readonly except: string;
}

interface OperationQuestion {
  readonly terms: readonly Term[];
  /** Omits calls that took their result from another invocation that also matches. */
  readonly onlyRuns?: boolean;
}

/**
 * Requests the counts of matching invocations, grouped by the properties that decide whether an
 * operation can change them.
 */
export interface GroupsQuestion extends OperationQuestion {
  readonly kind: "groups";
}

/** Requests the ids of the invocations that an operation will change, the oldest first. */
export interface IdsQuestion extends OperationQuestion {
  readonly kind: "ids";
  /** The `next_page` of the previous page. */
  readonly after: string | undefined;
  readonly limit: number;
}

/** Requests a page of matching invocations, for display. */
export interface ListQuestion extends Renewable {
  readonly kind: "list";
  readonly terms: readonly Term[];
  readonly sort: Sort;
  /** The `next_page` of the previous page. */
  readonly after: string | undefined;
  readonly limit: number;
}
