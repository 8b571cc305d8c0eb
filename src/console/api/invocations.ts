/** Lists of invocations. */
import type { InvocationList } from "#core/api-types/lists";
import { requestLive } from "./client.ts";

export interface ListQuery {
  /** The filter, in the words of the search field. */
  readonly show: string;
  readonly sort?: string | undefined;
  readonly after?: string | undefined;
  readonly limit?: number;
  /** Also returns business fields, and the beginnings of inputs and results. */
  readonly about?: true;
}

const LIMIT = 200;

/** @param known the previous response, if the request should wait for a change */
export function listInvocations(
  { show, sort, after, about, limit = LIMIT }: ListQuery,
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
  return requestLive(["stet", "invocations"], { query, ...(signal ? { signal } : {}) }, known);
}
