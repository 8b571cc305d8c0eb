import type { IndexProgress as State } from "#core/api-types/lists";
import { formatCount } from "../../model/format.ts";

/**
 * Shows the progress of building the invocation index. Until it is complete, counts are too low and
 * runs are missing.
 */
export function IndexingNotice({ indexing }: { readonly indexing: State | null }) {
  if (indexing === null) return null;
  const { part, invocations } = indexing;
  const percent = Math.floor(part * 100);
  return (
    <p class="soft small" role="status">
      Counts are incomplete, and runs are missing: the index is {percent} % built
      {invocations > 0 && `, ${formatCount(invocations)} so far`}.
    </p>
  );
}
