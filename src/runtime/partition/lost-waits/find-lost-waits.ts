import { type InvocationId, partitionKeyHigh32 } from "#core/model/index";
import { askLeader, type PartitionInspection } from "../inspection/inspectors.ts";
import {
  WAITS_OPEN,
  WAITS_PAGE,
  WAITS_UNKNOWN,
  WAITS_UNMOVED,
  type WaitsAnswer,
  type WaitsPage,
} from "./inspectors.ts";
import type { Wait } from "./wait.ts";

/** Waits that are looked at more closely at a time. */
const CHECKED_MAX = 2_000;

/**
 * Finds all invocations that wait for a result which will never come: the callee does not exist,
 * has ended, or does not know the caller, and no message is on its way between them. This happens
 * after a restore from snapshots of different moments: a message counts as delivered in that of the
 * sender, and has not arrived in that of the receiver.
 *
 * The search does not take a message on its way for lost, although it reads one partition after
 * another. A call goes from the caller's outbox to the callee, and the answer through the callee's
 * outbox to the caller's journal. The search reads these places in the same order, so it meets a
 * message that has left one place in a later one.
 *
 * @param onProgress told the share of the work that is done
 * @returns callers, some of them perhaps twice
 */
export async function* findLostWaits(
  inspection: PartitionInspection,
  onProgress: (part: number) => void,
): AsyncGenerator<InvocationId> {
  for (const partitionId of inspection.allPartitionIds) {
    let suspects: Wait[] = [];
    for await (const { waits, next } of pagesOf(inspection, partitionId)) {
      // Partitions share the keys equally, in their order, and invocations are spread over them.
      if (next !== undefined) onProgress(partitionKeyHigh32(next) / 2 ** 32);
      // Nearly all are known where they are waited for.
      suspects.push(...(await askCallees(inspection, WAITS_UNKNOWN, waits)));
      if (suspects.length < CHECKED_MAX) continue;
      yield* await confirm(inspection, partitionId, suspects);
      suspects = [];
    }
    yield* await confirm(inspection, partitionId, suspects);
  }
}

async function* pagesOf(
  inspection: PartitionInspection,
  partitionId: number,
): AsyncGenerator<WaitsPage> {
  let after: InvocationId | undefined;
  do {
    const page = await askLeader<WaitsPage>(inspection, {
      partitionId,
      name: WAITS_PAGE,
      request: { after },
    });
    yield page;
    after = page.next;
  } while (after !== undefined);
}

async function confirm(
  inspection: PartitionInspection,
  partitionId: number,
  suspects: readonly Wait[],
): Promise<readonly InvocationId[]> {
  const unsent = await filter(inspection, { partitionId, name: WAITS_UNMOVED, waits: suspects });
  const unknown = await askCallees(inspection, WAITS_UNKNOWN, unsent);
  const unanswered = await askCallees(inspection, WAITS_UNMOVED, unknown);
  const lost = await filter(inspection, { partitionId, name: WAITS_OPEN, waits: unanswered });
  return lost.map(({ callerId }) => callerId);
}

/** Asks the partition of each callee about the waits for it. */
async function askCallees(
  inspection: PartitionInspection,
  name: string,
  all: readonly Wait[],
): Promise<readonly Wait[]> {
  const byPartition = Map.groupBy(all, ({ calleeId }) => inspection.partitionOf(calleeId));
  const answers = Array.from(byPartition, ([partitionId, waits]) =>
    filter(inspection, { partitionId, name, waits }),
  );
  return (await Promise.all(answers)).flat();
}

async function filter(
  inspection: PartitionInspection,
  { partitionId, name, waits }: { partitionId: number; name: string; waits: readonly Wait[] },
): Promise<readonly Wait[]> {
  const found: Wait[] = [];
  // One invocation may wait for any number of others.
  for (let start = 0; start < waits.length; start += CHECKED_MAX) {
    const request: WaitsAnswer = { waits: waits.slice(start, start + CHECKED_MAX) };
    found.push(...(await askLeader<WaitsAnswer>(inspection, { partitionId, name, request })).waits);
  }
  return found;
}
