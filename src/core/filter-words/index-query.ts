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
 * Options of a query that clients poll. A repeated query (`isRenewal`) may get expensive statistics
 * that are a few seconds old.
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
   * The ids of removed deployments, so that the summary can report the waiting invocations that
   * started on them and may be unable to continue.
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
   * The id of the invocation that the user is viewing. The response does not offer it as the
   * handler's latest successful invocation.
   */
  readonly except: string;
}

interface OperationQuery {
  readonly terms: readonly FilterTerm[];
  /**
   * If true, omits a call that got its result from another matching invocation, through a debounce,
   * batch or singleton.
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
