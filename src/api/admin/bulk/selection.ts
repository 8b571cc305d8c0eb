import type { FilterTerm } from "#core/filter-words/index";
import type { InvocationId } from "#core/model/index";

export type InvocationSelection =
  | { readonly kind: "show"; readonly show: string; readonly terms: readonly FilterTerm[] }
  | { readonly kind: "ids"; readonly ids: readonly InvocationId[] };

const IDS_AT_ONCE = 500;

/** Returns disjoint filters that together match exactly the selected invocations. */
export function selectionToFilters(
  selection: InvocationSelection,
): readonly (readonly FilterTerm[])[] {
  if (selection.kind === "show") return [selection.terms];
  const { ids } = selection;
  const filters: (readonly FilterTerm[])[] = [];
  for (let start = 0; start < ids.length; start += IDS_AT_ONCE) {
    const values = ids.slice(start, start + IDS_AT_ONCE).map((id) => ({ parts: [id] }));
    filters.push([{ field: "id", values, isNot: false }]);
  }
  return filters;
}
