import type { Indexing as State } from "#core/api-types/lists";
import { formatCount } from "../../model/format.ts";

/** Says that ended runs are not counted yet, and how far that is. */
export function Indexing({ indexing }: { readonly indexing: State | null }) {
  if (indexing === null) return null;
  const { part, invocations } = indexing;
  const percent = Math.floor(part * 100);
  return (
    <p class="soft small" role="status">
      Only what is in flight is shown: the index of ended runs is {percent} % built
      {invocations > 0 && `, ${formatCount(invocations)} so far`}.
    </p>
  );
}
