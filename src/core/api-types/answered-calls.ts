/**
 * In a call group (debounce, batch, singleton), one invocation, the run, answers several calls. A
 * restart that selects both the run and those calls skips the calls, since restarting the run
 * already repeats their work. The admin API and the CLI share this rule.
 */
import { forEachLimited } from "#async/for-each-limited";
import type { InvocationView } from "./views.ts";

/** Resolves with undefined if the invocation no longer exists. A restart then refuses it anyway. */
export type ViewReader<Id> = (id: Id) => Promise<Pick<InvocationView, "answered_by"> | undefined>;

const CONCURRENCY_MAX = 32;

/** Returns the id of the run that answered a call, if that run is among `selected`. */
export async function findAnsweringInvocation<Id extends string>(
  viewOf: ViewReader<Id>,
  id: Id,
  selected: ReadonlySet<string>,
): Promise<string | undefined> {
  if (selected.size < 2) return undefined;
  const runId = (await viewOf(id))?.answered_by;
  return runId && selected.has(runId) ? runId : undefined;
}

/** Returns those of the selected calls that another selected invocation answered. */
export async function findAnsweredCalls<Id extends string>(
  viewOf: ViewReader<Id>,
  ids: readonly Id[],
): Promise<ReadonlySet<Id>> {
  const [selected, answered] = [new Set(ids), new Set<Id>()];
  await forEachLimited(ids, CONCURRENCY_MAX, async (id) => {
    if ((await findAnsweringInvocation(viewOf, id, selected)) !== undefined) answered.add(id);
  });
  return answered;
}
