import { decodeJson } from "#base/json-bytes";
import type { Condition, Sort, TextField } from "#filter-words";
import type { AdminServices } from "../admin-services.ts";
import type { InvocationList } from "./list-types.ts";

interface Search {
  /** What these fields have to be, to the letter. */
  readonly names: Readonly<Partial<Record<TextField, string>>>;
  readonly others: readonly Condition[];
  readonly sort: Sort;
  readonly limit: number;
}

/** For the index, if it is being built. */
const PATIENCE_MS = 2_000;

/** Invocations that the server itself looks for; `isWhole` if no other one matches. */
export async function findRuns(
  { introspection }: Pick<AdminServices, "introspection">,
  { names, others, sort, limit }: Search,
): Promise<Pick<InvocationList, "invocations"> & { readonly isWhole: boolean }> {
  if (introspection === undefined) return { invocations: [], isWhole: false };
  const named = Object.entries(names).map(([field, name]): Condition => {
    return { field: field as TextField, values: [{ parts: [name] }] };
  });
  const terms = [...named, ...others].map((condition) => ({ ...condition, isNot: false }));
  const page = { sort, limit, after: undefined, patienceMs: PATIENCE_MS };
  const answer = await introspection.ask({ kind: "list", terms, ...page });
  const { invocations, indexing, next_page } = decodeJson<InvocationList>(answer);
  return { invocations, isWhole: indexing === null && next_page === null };
}
