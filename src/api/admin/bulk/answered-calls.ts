/**
 * In a call group (debounce, batch, singleton), one invocation, the run, answers several calls. If
 * a bulk restart selects both the run and those calls, it skips the calls, since restarting the run
 * already repeats their work.
 */
import { forEachLimited } from "#async/for-each-limited";
import { decodeJson } from "#base/json-bytes";
import type { InvocationView } from "#core/api-types/views";
import type { InvocationId } from "#core/model/index";
import type { InspectorClient } from "#runtime/partition/index";
import { queryPartition } from "../views/inspectors.ts";

const CONCURRENCY_MAX = 32;

/**
 * Returns the id of the invocation that ran on behalf of a debounced, batched or singleton call, if
 * that id is among `ids`.
 */
export async function findAnsweringInvocation(
  inspection: InspectorClient,
  id: InvocationId,
  ids: ReadonlySet<string>,
): Promise<string | undefined> {
  if (ids.size < 2) return undefined;
  const request = { partitionId: inspection.partitionOf(id), id };
  const view = await queryPartition(inspection, "console.invocation", request);
  const runId = view && decodeJson<InvocationView>(view).answered_by;
  return runId && ids.has(runId) ? runId : undefined;
}

export async function withoutCallsAnsweredBySelected(
  inspection: InspectorClient,
  ids: readonly InvocationId[],
): Promise<readonly InvocationId[]> {
  const [all, answered] = [new Set(ids), new Set<InvocationId>()];
  await forEachLimited(ids, CONCURRENCY_MAX, async (id) => {
    if ((await findAnsweringInvocation(inspection, id, all)) !== undefined) answered.add(id);
  });
  return ids.filter((id) => !answered.has(id));
}
