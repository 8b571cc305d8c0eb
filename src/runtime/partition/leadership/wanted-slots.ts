/**
 * Finds the slot holders that have to suspend early. It queries other partitions outside the log.
 */
import type { InvocationId } from "#core/model/index";
import { blockRowName } from "#core/state-machine/flow-control/limit-tables";
import { coordinatorIdOf, hasLevelBit, levelsOf } from "#core/state-machine/flow-control/tickets";
import { limitPaths, matchingRule, type PartitionState } from "#core/state-machine/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { Inspector } from "../inspection/inspectors.ts";
import { inspectWaitEdges } from "./wait-edges.ts";
import {
  PASS_BOUND_QUERY,
  queryLeaderForList,
  WAIT_EDGES_QUERY,
  WaitGraph,
  type WaitSearchServices,
} from "./wait-graph.ts";

const WANTED_SLOTS = "limits.wanted-slots";
const SPENT_BUDGETS = "limits.spent-budgets";
/**
 * Minimum time between a partition's deep searches of the wait graph. A deep search also follows
 * the holders of limit slots, and finding those may read many rows.
 */
const DEEP_PAUSE_MS = 2_000;
const deepSearchAtMs = new WeakMap<PartitionStore, number>();

/** A limit path, with the number of calls and permits that are queued there. */
type Wanted = readonly [level: string, waiting: number];

/** Returns those of the given limit paths at which calls wait for a slot, with their number. */
const inspectWantedSlots: Inspector = ({ read }, levels) =>
  read(({ limits }): readonly Wanted[] => {
    return (levels as readonly string[])
      .filter((level) => limits.blocks.get(blockRowName(level, "slots")) !== undefined)
      .map((level) => [level, limits.order.waitingAt(level)]);
  });

/** Returns those of the given limit paths at which calls wait for a spent budget to reset. */
const inspectSpentBudgets: Inspector = ({ read }, levels) =>
  read(({ limits: { blocks, order } }) =>
    (levels as readonly string[]).filter((level) =>
      [blockRowName(level, "budget"), ...order.tagBlocksAt(level)].some(
        (name) => blocks.get(name)?.cause === "budget",
      ),
    ),
  );

const passBound: Inspector = async ({ appBound }, ids) => {
  await Promise.all((ids as readonly InvocationId[]).map((id) => appBound.pass(id)));
};

export const SLOT_INSPECTORS: ReadonlyMap<string, Inspector> = new Map([
  [WANTED_SLOTS, inspectWantedSlots],
  [SPENT_BUDGETS, inspectSpentBudgets],
  [WAIT_EDGES_QUERY, inspectWaitEdges],
  [PASS_BOUND_QUERY, passBound],
]);

/**
 * Given invocations whose handlers are only waiting, chooses those that should suspend to free
 * their concurrency slots.
 *
 * An invocation suspends if it holds a slot of a full limit, and waits for something that needs a
 * slot of that limit. Of those that wait for a permit, or for a call whose budget is spent, one
 * suspends for each request queued at the limit. All others keep their slots until they suspend by
 * themselves, as on Restate.
 */
export async function findHoldersToSuspend(
  { store, services }: { readonly store: PartitionStore; readonly services: WaitSearchServices },
  ids: readonly InvocationId[],
): Promise<ReadonlySet<InvocationId>> {
  // Read each invocation separately, since the cache may not hold all rows at once.
  const held = await Promise.all(
    ids.map((id) => store.readStored((state) => freedBySuspension(state, id))),
  );
  const waiting = new Map(await queryCoordinators<Wanted>(services, WANTED_SLOTS, held.flat()));
  const isWanted = (level: string) => (waiting.get(level) ?? 0) > 0;
  const holders = ids
    .map((id, index) => ({ id, levels: held[index]?.filter(isWanted) ?? [] }))
    .filter(({ levels }) => levels.length > 0);
  const roots = holders.map(({ id }) => id);
  const nowMs = services.clock.monotonicMs();
  const isDeep = nowMs - (deepSearchAtMs.get(store) ?? -Infinity) >= DEEP_PAUSE_MS;
  if (isDeep && roots.length > 0) deepSearchAtMs.set(store, nowMs);
  const graph = await WaitGraph.search(services, roots, isDeep);
  const hasBudget = (level: string) => matchingRule(store.rules(), level)?.flow?.budgets.length;
  const spent = await queryCoordinators<string>(
    services,
    SPENT_BUDGETS,
    graph.levels.filter(hasBudget),
  );
  const found = new Set<InvocationId>();
  for (const { id, levels } of holders) {
    const blocksItself = levels.some((level) => graph.dependsOn(id, level));
    const onlyLeases = graph.awaitsPermit(id) || spent.some((level) => graph.dependsOn(id, level));
    if (!blocksItself && !(onlyLeases && levels.some(isWanted))) continue;
    for (const level of levels) waiting.set(level, (waiting.get(level) ?? 0) - 1);
    found.add(id);
  }
  return found;
}

/**
 * Returns the limit paths at which suspending this invocation would free a slot. A suspended
 * invocation keeps its permits, and any slots that a rule holds until the invocation ends.
 */
function freedBySuspension(state: PartitionState, id: InvocationId): readonly string[] {
  const status = state.invocations.get(id);
  if (status?.kind !== "invoked") return [];
  const claims = status.metadata.hasClaims === true ? state.limits.claims.get(id) : undefined;
  const direct = claims?.holdsSlots === false ? [] : limitPaths(status.metadata);
  const granted = (claims?.tickets ?? []).flatMap(({ purpose, ticket }) =>
    levelsOf(ticket.path).filter(
      (_, at) => purpose === "run" && hasLevelBit(ticket.slotLevels, at),
    ),
  );
  return [...direct, ...granted];
}

async function queryCoordinators<Item>(
  services: WaitSearchServices,
  name: string,
  levels: readonly string[],
) {
  const byCoordinator = Map.groupBy(new Set(levels), (level) =>
    services.partitionOf(coordinatorIdOf(level)),
  );
  const answers = Array.from(byCoordinator, ([partitionId, request]) =>
    queryLeaderForList<Item>(services, { partitionId, name, request }),
  );
  return (await Promise.all(answers)).flat() as Item[];
}
