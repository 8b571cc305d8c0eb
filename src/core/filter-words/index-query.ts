import type { FilterTerm, Sort } from "./filter.ts";

/** A query over all invocations, from the console or the CLI. The response is JSON. */
export type IndexQuery =
  | SummaryQuery
  | TrafficQuery
  | InvocationListQuery
  | InvocationIdsQuery
  | InvocationGroupsQuery
  | UsualRunQuery;

/**
 * Options of a query that clients poll. Expensive figures in a repeated response may be a few
 * seconds old.
 */
interface PolledQuery {
  readonly isRenewal?: boolean;
  /**
   * The maximum time to wait for the index. Until it is built, the response covers only unfinished
   * invocations.
   */
  readonly patienceMs?: number | undefined;
}

/** Requests the summary: counts, rates and the causes of problems. */
export interface SummaryQuery extends PolledQuery {
  readonly kind: "summary";
  /**
   * The ids of removed deployments. A waiting invocation that started on one of them may have lost
   * its code.
   */
  readonly removed?: readonly string[];
}

/** Requests the call counts between callers and services. */
export interface TrafficQuery extends PolledQuery {
  readonly kind: "traffic";
}

/** Requests the statistics of a handler's successful invocations. */
export interface UsualRunQuery {
  readonly kind: "usual";
  readonly service: string;
  readonly handler: string;
  /** The id of the invocation being compared, which is not returned as the latest. */
  readonly except: string;
}

interface OperationQuery {
  readonly terms: readonly FilterTerm[];
  /** Omits calls that took their result from another invocation that also matches. */
  readonly onlyRuns?: boolean;
}

/**
 * Requests the counts of matching invocations, grouped by the properties that decide whether an
 * operation can change them.
 */
export interface InvocationGroupsQuery extends OperationQuery {
  readonly kind: "groups";
}

/** Requests the ids of the invocations that an operation will change, the oldest first. */
export interface InvocationIdsQuery extends OperationQuery {
  readonly kind: "ids";
  /** The `next_page` of the previous page. */
  readonly after: string | undefined;
  readonly limit: number;
}

/** Requests a page of matching invocations, for display. */
export interface InvocationListQuery extends PolledQuery {
  readonly kind: "list";
  readonly terms: readonly FilterTerm[];
  readonly sort: Sort;
  /** The `next_page` of the previous page. */
  readonly after: string | undefined;
  readonly limit: number;
}
