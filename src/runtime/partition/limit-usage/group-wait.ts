/** Reads what a call waits for in its group, from the group's coordinator partition. */
import { type InvocationId, invocationIdWithUuid, partitionKeyOf } from "#core/model/index";
import type { Group } from "#core/state-machine/index";
import { CALL_GROUP_LAYOUT } from "#runtime/partition-store/rows/group-rows";
import type { CoordinatorReader } from "./level-use.ts";

/** A call that waits in a group, with the id of the group's row. */
export interface GroupWaiter {
  readonly id: InvocationId;
  readonly homeId: InvocationId;
}

export interface GroupWaitStatus {
  /**
   * The invocation that runs, or will run, on behalf of the waiting call or ahead of it. Undefined
   * while a batch is still collecting calls.
   */
  readonly runner: InvocationId | undefined;
  /**
   * Time at which a debounce or batch runs, unless more calls arrive. Undefined once it has begun.
   */
  readonly dueMs: number | undefined;
}

/**
 * The most rows to scan when looking for a call group's debounces or batches that have stopped
 * collecting calls. Each of those has its own row.
 */
const RUNS_MAX = 200;

/**
 * Returns what each call waits for in its group, by call id. Omits calls that their group does not
 * list.
 */
export async function readGroupWaits(
  coordinator: CoordinatorReader,
  waiters: readonly GroupWaiter[],
): Promise<readonly (readonly [InvocationId, GroupWaitStatus])[]> {
  const waits: [InvocationId, GroupWaitStatus][] = [];
  for (const [groupId, members] of Map.groupBy(waiters, ({ homeId: groupId }) => groupId)) {
    const missing = new Set(members.map(({ id }) => id));
    for await (const { runner, followers, waiting, window } of rowsOf(coordinator, groupId)) {
      const last = waiting.at(-1);
      const next = last?.call === undefined ? last?.id : undefined;
      const wait = { runner: runner?.id ?? next, dueMs: window?.dueMs };
      for (const { id } of [...followers, ...waiting]) {
        if (missing.delete(id)) waits.push([id, wait]);
      }
      if (missing.size === 0) break;
    }
  }
  return waits;
}

/**
 * Yields a call group's row, then the group rows with the same partition key. When a debounce or
 * batch stops collecting calls, it moves to such a separate row.
 */
async function* rowsOf(
  coordinator: CoordinatorReader,
  groupId: InvocationId,
): AsyncIterable<Group> {
  const own = await coordinator.read(({ groups }) => groups.get(groupId));
  if (own !== undefined) yield own;
  let count = 0;
  const first = invocationIdWithUuid(groupId, new Uint8Array(16));
  for await (const [id, group] of (await coordinator.tables()).scan(CALL_GROUP_LAYOUT, first)) {
    if (count++ === RUNS_MAX || partitionKeyOf(id) !== partitionKeyOf(groupId)) return;
    yield group;
  }
}
