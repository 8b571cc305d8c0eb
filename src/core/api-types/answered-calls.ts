/**
 * Finds the calls that a bulk restart should skip. In a debounce, batch or singleton, one
 * invocation runs and provides the result for several calls. If that invocation is restarted too,
 * it already repeats their work. The admin API and the CLI share this rule.
 */
import { forEachLimited } from "#async/for-each-limited";
import type { InvocationView } from "./views.ts";

/**
 * Looks up which other invocation, if any, provided a call's result. Resolves with undefined if the
 * call no longer exists.
 */
export type ViewReader<Id, View = Pick<InvocationView, "answered_by">> = (
  id: Id,
) => Promise<View | undefined>;

const CONCURRENCY_MAX = 32;

/**
 * Returns the invocation that provided a call's result in a debounce, batch or singleton, if that
 * invocation is among `selected`.
 */
export async function findAnsweringInvocation<Id extends string>(
  viewOf: ViewReader<Id>,
  id: Id,
  selected: ReadonlySet<string>,
): Promise<string | undefined> {
  if (selected.size < 2) return undefined;
  const runId = (await viewOf(id))?.answered_by;
  return runId && selected.has(runId) ? runId : undefined;
}

/**
 * Returns the calls in `ids` that got their result from another invocation in `ids`, through a
 * debounce, batch or singleton.
 */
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

/**
 * Returns the restart that has taken over the work of a call, or of the run that answered it. That
 * run may be in another partition, so the call's own partition cannot tell.
 */
export async function findRestart<Id extends string>(
  viewOf: ViewReader<Id, InvocationView>,
  id: Id,
): Promise<string | undefined> {
  const view = await viewOf(id);
  if (view?.superseded_by !== undefined) return view.superseded_by;
  const run = view?.answered_by ? await viewOf(view.answered_by as Id) : undefined;
  if (run === undefined) return undefined;
  return run.superseded_by ?? (run.restarted_from === run.id ? run.id : undefined);
}
