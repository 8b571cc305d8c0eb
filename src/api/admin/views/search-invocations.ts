import { decodeJson } from "#base/json-bytes";
import type { InvocationList } from "#core/api-types/lists";
import type { FilterCondition, InvocationSortOrder, TextField } from "#core/filter-words/index";
import type { AdminServices } from "../admin-services.ts";

interface Search {
  /** Exact-match filters of the search: the required value for each text field. */
  readonly names: Readonly<Partial<Record<TextField, string>>>;
  readonly others: readonly FilterCondition[];
  readonly sort: InvocationSortOrder;
  readonly limit: number;
}

/** How long a search waits for the SQL index of invocations while that index is being built. */
const INDEX_TIMEOUT_MS = 2_000;

interface Found extends Pick<InvocationList, "invocations"> {
  /** The index is fully built, so the list has no gaps. */
  readonly isIndexed: boolean;
  /** The list contains every invocation that matches. */
  readonly isWhole: boolean;
}

/**
 * Searches the index of invocations for the server's own use, such as samples and state history.
 */
export async function searchInvocations(
  { introspection }: Pick<AdminServices, "introspection">,
  { names, others, sort, limit }: Search,
): Promise<Found> {
  if (introspection === undefined) return { invocations: [], isIndexed: false, isWhole: false };
  const named = Object.entries(names).map(([field, name]): FilterCondition => {
    return { field: field as TextField, values: [{ parts: [name] }] };
  });
  const terms = [...named, ...others].map((condition) => ({ ...condition, isNot: false }));
  const page = { sort, limit, after: undefined, patienceMs: INDEX_TIMEOUT_MS };
  const answer = await introspection.ask({ kind: "list", terms, ...page });
  const { invocations, indexing, next_page } = decodeJson<InvocationList>(answer);
  const isIndexed = indexing === null;
  return { invocations, isIndexed, isWhole: isIndexed && next_page === null };
}
