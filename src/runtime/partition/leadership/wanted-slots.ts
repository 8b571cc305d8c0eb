/** Which running invocations hold slots that others wait for. Homes are asked outside the log. */
import { decodeJson } from "#base/json-bytes";
import { ServerError } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import { blockName } from "#core/state-machine/flow-control/limit-tables";
import { hasLevel, homeOf, levelsOf } from "#core/state-machine/flow-control/tickets";
import { limitPaths, type PartitionState } from "#core/state-machine/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { Inspector } from "../inspection/inspectors.ts";
import type { LeaderServices } from "./leader-services.ts";

export const WANTED_SLOTS = "limits.wanted-slots";
/** A home without a leader grants nothing, and must not delay the answers of the others. */
const ANSWER_MS_MAX = 200;

/** Levels, each with the number of tickets that wait there. */
type Wanted = readonly (readonly [level: string, waiting: number])[];

/** Answers which of some levels lack slots. */
export const inspectWantedSlots: Inspector = ({ read }, levels) =>
  read(({ limits }): Wanted => {
    return (levels as readonly string[])
      .filter((level) => limits.blocks.get(blockName(level, "slots")) !== undefined)
      .map((level) => [level, limits.order.waitingAt(level)]);
  });

/** Which of these invocations should suspend: the first ones, one for each waiting ticket. */
export async function findInTheWay(
  { store, services }: { readonly store: PartitionStore; readonly services: LeaderServices },
  ids: readonly InvocationId[],
): Promise<ReadonlySet<InvocationId>> {
  // One by one: the cache may not keep them all.
  const held = await Promise.all(
    ids.map((id) => store.readStored((state) => freedBySuspension(state, id))),
  );
  const byHome = Map.groupBy(new Set(held.flat()), (level) => services.partitionOf(homeOf(level)));
  const answers = Array.from(byHome, ([home, levels]) => askHome(services, home, levels));
  const waiting = new Map((await Promise.all(answers)).flat());
  const found = new Set<InvocationId>();
  for (const [index, levels] of held.entries()) {
    if (!levels.some((level) => (waiting.get(level) ?? 0) > 0)) continue;
    for (const level of levels) waiting.set(level, (waiting.get(level) ?? 0) - 1);
    found.add(ids[index] as InvocationId);
  }
  return found;
}

/** An invocation keeps its permits, and the slots that a rule holds until its end. */
function freedBySuspension(state: PartitionState, id: InvocationId): readonly string[] {
  const status = state.invocations.get(id);
  if (status?.kind !== "invoked") return [];
  const claims = status.metadata.hasClaims === true ? state.limits.claims.get(id) : undefined;
  const direct = claims?.holdsSlots === false ? [] : limitPaths(status.metadata);
  const granted = (claims?.tickets ?? []).flatMap(({ purpose, ticket }) =>
    levelsOf(ticket.path).filter((_, at) => purpose === "run" && hasLevel(ticket.slotLevels, at)),
  );
  return [...direct, ...granted];
}

async function askHome(
  services: LeaderServices,
  partitionId: number,
  levels: readonly string[],
): Promise<Wanted> {
  try {
    const question = { partitionId, name: WANTED_SLOTS, request: levels };
    const answer = await services.inspect({ ...question, patienceMs: ANSWER_MS_MAX });
    return answer === undefined ? [] : decodeJson<Wanted>(answer);
  } catch (error) {
    if (error instanceof ServerError) return [];
    throw error;
  }
}
