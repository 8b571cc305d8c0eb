import { decodeJson } from "#base/json-bytes";
import type { InvocationList } from "#core/api-types/lists";
import type { Condition, Sort, TextField } from "#core/filter-words/index";
import type { AdminServices } from "../admin-services.ts";

interface Search {
  /** What these fields have to be, to the letter. */
  readonly names: Readonly<Partial<Record<TextField, string>>>;
  readonly others: readonly Condition[];
  readonly sort: Sort;
  readonly limit: number;
}

/** For the index, if it is being built. */
const PATIENCE_MS = 2_000;

interface Found extends Pick<InvocationList, "invocations"> {
  /** The index is built, so none is missing between them. */
  readonly isIndexed: boolean;
  /** No other one matches. */
  readonly isWhole: boolean;
}

/** Invocations that the server itself looks for. */
export async function findRuns(
  { introspection }: Pick<AdminServices, "introspection">,
  { names, others, sort, limit }: Search,
): Promise<Found> {
  if (introspection === undefined) return { invocations: [], isIndexed: false, isWhole: false };
  const named = Object.entries(names).map(([field, name]): Condition => {
    return { field: field as TextField, values: [{ parts: [name] }] };
  });
  const terms = [...named, ...others].map((condition) => ({ ...condition, isNot: false }));
  const page = { sort, limit, after: undefined, patienceMs: PATIENCE_MS };
  const answer = await introspection.ask({ kind: "list", terms, ...page });
  const { invocations, indexing, next_page } = decodeJson<InvocationList>(answer);
  const isIndexed = indexing === null;
  return { invocations, isIndexed, isWhole: isIndexed && next_page === null };
}
