import { type InvocationId, partitionKeyHigh32 } from "#core/model/index";
import { type InspectorClient, queryInspector } from "../inspection/inspectors.ts";
import {
  NOT_IN_TRANSIT_QUERY,
  STILL_OPEN_WAITS_QUERY,
  UNKNOWN_TO_CALLEE_QUERY,
  WAITS_PAGE_QUERY,
  type WaitList,
  type WaitsPage,
} from "./inspectors.ts";
import { type CallWait, resultReceiverKeyOf } from "./wait.ts";

/** Number of suspected waits that are confirmed in one batch. */
const CHECKED_MAX = 2_000;

/**
 * Finds all invocations that wait for a result that will never arrive: the callee does not exist,
 * has ended, or does not know the caller, and no message is in transit between them. This happens
 * after a restore from snapshots taken at different times: a message is delivered according to the
 * sender's snapshot, but missing from the receiver's.
 *
 * Although the search reads one partition after another, it does not mistake a message in transit
 * for lost. A call goes from the caller's outbox to the callee, and the response through the
 * callee's outbox to the caller's journal. The search reads these stages in the same order, so a
 * message that has left one stage is found in a later stage.
 *
 * @param onProgress called with the fraction of the work that is done
 * @returns the ids of the callers, possibly with duplicates
 */
export async function* findLostWaits(
  inspection: InspectorClient,
  onProgress: (part: number) => void,
): AsyncGenerator<InvocationId> {
  for (const partitionId of inspection.allPartitionIds) {
    let suspects: CallWait[] = [];
    for await (const { waits, next } of pagesOf(inspection, partitionId)) {
      // Report progress as the cursor's position in the key space, which the partitions split
      // evenly and in order.
      if (next !== undefined) onProgress(partitionKeyHigh32(next) / 2 ** 32);
      // Nearly all callees list their waiting callers, so few waits remain suspect after this
      // filter.
      suspects.push(...(await askCallees(inspection, UNKNOWN_TO_CALLEE_QUERY, waits)));
      if (suspects.length < CHECKED_MAX) continue;
      yield* await confirm(inspection, partitionId, suspects);
      suspects = [];
    }
    yield* await confirm(inspection, partitionId, suspects);
  }
}

async function* pagesOf(
  inspection: InspectorClient,
  partitionId: number,
): AsyncGenerator<WaitsPage> {
  let after: InvocationId | undefined;
  do {
    const page = await queryInspector<WaitsPage>(inspection, {
      partitionId,
      name: WAITS_PAGE_QUERY,
      request: { after },
    });
    yield page;
    after = page.next;
  } while (after !== undefined);
}

async function confirm(
  inspection: InspectorClient,
  partitionId: number,
  suspects: readonly CallWait[],
): Promise<readonly InvocationId[]> {
  const unsent = await filter(inspection, {
    partitionId,
    name: NOT_IN_TRANSIT_QUERY,
    waits: suspects,
  });
  const unknown = await askCallees(inspection, UNKNOWN_TO_CALLEE_QUERY, unsent);
  const unanswered = await askCallees(inspection, NOT_IN_TRANSIT_QUERY, unknown);
  const lost = await filter(inspection, {
    partitionId,
    name: STILL_OPEN_WAITS_QUERY,
    waits: unanswered,
  });
  return lost.map(({ callerId }) => callerId);
}

/**
 * Sends each wait to the filter inspector `name` on its callee's partition, and returns the waits
 * that pass. A wait with two possible callees has to pass for both.
 */
async function askCallees(
  inspection: InspectorClient,
  name: string,
  all: readonly CallWait[],
): Promise<readonly CallWait[]> {
  const byPartition = Map.groupBy(all, ({ calleeId }) => inspection.partitionOf(calleeId));
  const answers = Array.from(byPartition, ([partitionId, waits]) =>
    filter(inspection, { partitionId, name, waits }),
  );
  const passed = (await Promise.all(answers)).flat();
  const next = passed.flatMap(({ inheritedId: calleeId, ...wait }) =>
    calleeId === undefined ? [] : { ...wait, calleeId },
  );
  if (next.length === 0) return passed;
  const left = new Set((await askCallees(inspection, name, next)).map(resultReceiverKeyOf));
  return passed.filter((it) => !it.inheritedId || left.has(resultReceiverKeyOf(it)));
}

async function filter(
  inspection: InspectorClient,
  { partitionId, name, waits }: { partitionId: number; name: string; waits: readonly CallWait[] },
): Promise<readonly CallWait[]> {
  const found: CallWait[] = [];
  // Send the waits in chunks, since one invocation may wait for any number of others.
  for (let start = 0; start < waits.length; start += CHECKED_MAX) {
    const request: WaitList = { waits: waits.slice(start, start + CHECKED_MAX) };
    found.push(
      ...(await queryInspector<WaitList>(inspection, { partitionId, name, request })).waits,
    );
  }
  return found;
}
