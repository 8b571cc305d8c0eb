import type { FilterTerm, InvocationSortOrder } from "./filter.ts";

/** A query over all invocations, from the console or the CLI. The response is JSON. */
export type IndexQuery =
  | SummaryQuery
  | TrafficQuery
  | InvocationListQuery
  | InvocationIdsQuery
  | CountsByStatusQuery
  | HandlerStatsQuery;

/**
 * Options of a query that clients poll. When a response is refreshed, its expensive statistics may
 * be a few seconds old.
 */
interface PolledQuery {
  readonly isRenewal?: boolean;
  /**
   * The maximum time to wait for the SQL index of invocations. Until that index is built, the
   * response covers only unfinished invocations.
   */
  readonly patienceMs?: number | undefined;
}

/** Requests the summary: counts, rates and the causes of problems. */
export interface SummaryQuery extends PolledQuery {
  readonly kind: "summary";
  /**
   * The ids of removed deployments. A waiting invocation that started on one of them may have no
   * deployment to continue on.
   */
  readonly removed?: readonly string[];
}

/** Requests the call counts between callers and services. */
export interface TrafficQuery extends PolledQuery {
  readonly kind: "traffic";
}

/** Requests the statistics of a handler's successful invocations. */
export interface HandlerStatsQuery {
  readonly kind: "usual";
  readonly service: string;
  readonly handler: string;
  /**
   * The invocation that is compared with the statistics. The response never names it as the latest
   * successful invocation.
   */
  readonly except: string;
}

interface OperationQuery {
  readonly terms: readonly FilterTerm[];
  /**
   * Omits a call that only shared the result of another invocation, if that invocation also matches
   * the filter.
   */
  readonly onlyRuns?: boolean;
}

/**
 * Requests the counts of matching invocations, grouped by the properties that decide whether a bulk
 * operation, such as cancel, can change them.
 */
export interface CountsByStatusQuery extends OperationQuery {
  readonly kind: "groups";
}

/** Requests the ids of the invocations that a bulk operation will change, the oldest first. */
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
  readonly sort: InvocationSortOrder;
  /** The `next_page` of the previous page. */
  readonly after: string | undefined;
  readonly limit: number;
}
