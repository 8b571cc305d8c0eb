/** Lists of invocations. */
import type { InvocationList } from "#core/api-types/lists";
import { longPollJson } from "./client.ts";

export interface InvocationListQuery {
  /** The filter expression, as typed in the search field. */
  readonly show: string;
  readonly sort?: string | undefined;
  readonly after?: string | undefined;
  readonly limit?: number;
  /**
   * Also returns each invocation's business fields (such as an order number), and the beginnings of
   * its input and result.
   */
  readonly about?: true;
}

const LIMIT = 200;

/**
 * Fetches a page of invocations.
 * @param known the previous response, if the request should wait for a change
 */
export function listInvocations(
  { show, sort, after, about, limit = LIMIT }: InvocationListQuery,
  signal?: AbortSignal,
  known?: InvocationList,
): Promise<InvocationList> {
  const query = {
    show: show || undefined,
    sort,
    after,
    about: about && "true",
    limit: String(limit),
  };
  return longPollJson(["stet", "invocations"], { query, ...(signal ? { signal } : {}) }, known);
}
