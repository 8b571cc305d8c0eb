/**
 * Builds the graph of what some invocations wait for, across all partitions: their callees,
 * transitively, and the holders of the keys and call groups at which any of them is queued. A deep
 * search also follows the slot holders of full limits, since two handlers may each await a call
 * that needs the other's slot.
 *
 * The search is breadth first, with one request per partition and depth. It omits anything beyond
 * its bounds or in a partition that does not respond. If there are too many invocations, it takes a
 * random subset, so that a later search finds the rest.
 */
import { decodeJson } from "#base/json-bytes";
import { ServerError } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import { querySlotGrants } from "../limit-usage/holder-queries.ts";
import type { LeaderServices } from "./leader-services.ts";
import { rotateList, type WaitEdges, type WaitEdgesRequest } from "./wait-edges.ts";

export const WAIT_EDGES_QUERY = "limits.wait-edges";
export const PASS_BOUND_QUERY = "limits.pass-bound";

const DEPTH_MAX = 32;
/** Most invocations queried at one depth. */
const WIDTH_MAX = 2_000;
/**
 * Most limit paths whose slot holders are queried at one search depth. The search follows up to
 * `HOLDERS_MAX` holders of each path.
 */
const LEVELS_MAX = 20;
const HOLDERS_MAX = 100;
/** The search goes no deeper once this much time has passed. */
const SEARCH_MS_MAX = 1_000;
/**
 * Timeout for querying one partition. A partition without a leader grants no slots anyway, and must
 * not delay the results from other partitions.
 */
const ANSWER_MS_MAX = 200;

export type WaitSearchServices = Pick<
  LeaderServices,
  "inspect" | "partitionOf" | "clock" | "random"
>;

export class WaitGraph {
  readonly #edges = new Map<InvocationId, WaitEdges>();
  readonly #permitWaiters = new Set<InvocationId>();
  /** For each invocation or group, the invocations that wait for it. */
  readonly #waitersOf = new Map<InvocationId, InvocationId[]>();
  /** For each limit path, the invocations that need one of its concurrency slots. */
  readonly #queuedAt = new Map<string, InvocationId[]>();
  /**
   * The slot holders of each limit path that the search has queried. The list is empty if the path
   * has free slots, or if the query failed.
   */
  readonly #holdersOf = new Map<string, readonly InvocationId[]>();
  readonly #dependents = new Map<string, ReadonlySet<InvocationId>>();

  static async search(
    services: WaitSearchServices,
    roots: readonly InvocationId[],
    isDeep = false,
    wantsStages = false,
  ) {
    const graph = new WaitGraph();
    const endMs = services.clock.monotonicMs() + SEARCH_MS_MAX;
    const seen = new Set<InvocationId>();
    let unseen = roots;
    for (let depth = 0; depth < DEPTH_MAX && unseen.length > 0; depth++) {
      const offset = services.random.nextBelow(2 ** 30);
      const batch = rotateList(unseen, offset).slice(0, WIDTH_MAX);
      for (const id of batch) seen.add(id);
      const answers = Array.from(
        Map.groupBy(batch, (id) => services.partitionOf(id)),
        ([partitionId, ids]) => {
          const request: WaitEdgesRequest = { ids, offset, wantsStages };
          return queryLeaderForList<WaitEdges>(services, {
            partitionId,
            name: WAIT_EDGES_QUERY,
            request,
          });
        },
      );
      const found = (await Promise.all(answers)).flat();
      for (const edges of found) graph.#add(edges);
      if (services.clock.monotonicMs() > endMs) break;
      const next = found.flatMap((edges) => edges.next);
      const holders = isDeep ? await graph.#findHolders(services, offset) : [];
      unseen = [...new Set([...next, ...holders])].filter((id) => !seen.has(id));
    }
    return graph;
  }

  /** The limit paths at which the invocations in the graph need a slot. */
  get levels(): readonly string[] {
    return [...this.#queuedAt.keys()];
  }

  awaitsPermit(id: InvocationId): boolean {
    return this.#permitWaiters.has(id);
  }

  /**
   * Returns true if an invocation, or anything that it waits for, needs a concurrency slot at the
   * limit path `level`.
   */
  dependsOn(id: InvocationId, level: string): boolean {
    const known = this.#dependents.get(level);
    if (known !== undefined) return known.has(id);
    const dependents = new Set<InvocationId>();
    const others = new Map([...this.#holdersOf].filter(([, holders]) => holders.length > 0));
    for (let blocked = [level]; blocked.length > 0;) {
      for (const each of blocked) {
        others.delete(each);
        for (const queued of this.#queuedAt.get(each) ?? []) dependents.add(queued);
      }
      // The loop also visits what it adds to the set.
      for (const each of dependents) {
        for (const waiter of this.#waitersOf.get(each) ?? []) dependents.add(waiter);
      }
      // Another limit is blocked too if all holders of its slots wait, directly or indirectly, for
      // a slot of this limit.
      blocked = [...others].flatMap(([other, holders]) =>
        holders.every((holder) => dependents.has(holder)) ? other : [],
      );
    }
    this.#dependents.set(level, dependents);
    return dependents.has(id);
  }

  /**
   * Returns a call on which `root` depends, and which waits for its app's bound. Returns undefined
   * while any call on which it depends is at work. The search must have asked for stages.
   */
  heldUpByBound(root: InvocationId): InvocationId | undefined {
    const reached = new Set([root]);
    const holders: InvocationId[] = [];
    let found: InvocationId | undefined;
    // The loop also visits what it adds to the set.
    for (const id of reached) {
      const { stage, next = [], levels = [] } = this.#edges.get(id) ?? {};
      if (stage === "under-way" && next.length === 0) return undefined;
      // A call that waits on its node may have passed flow control already, so it goes first.
      if (stage === "on-node") found = id;
      else if (stage === "in-cluster") found ??= id;
      else holders.push(...levels.flatMap((level) => this.#holdersOf.get(level) ?? []));
      for (const each of next) reached.add(each);
    }
    // A call may wait for another limit, whose slots are taken by calls that wait for the bound.
    const isHeldUp = (id: InvocationId) =>
      (this.#edges.get(id)?.stage ?? "under-way") !== "under-way";
    return found ?? holders.find(isHeldUp);
  }

  async #findHolders(
    services: WaitSearchServices,
    offset: number,
  ): Promise<readonly InvocationId[]> {
    const unknown = this.levels.filter((level) => !this.#holdersOf.has(level));
    const levels = rotateList(unknown, offset).slice(0, LEVELS_MAX);
    const query = { levels, grantsMax: HOLDERS_MAX, onlyFull: true };
    const full = await querySlotGrants(services, query).catch((error: unknown) => {
      if (error instanceof ServerError) return undefined;
      throw error;
    });
    return levels.flatMap((level) => {
      const holders = full?.get(level)?.grants.map(({ invocationId }) => invocationId) ?? [];
      this.#holdersOf.set(level, holders);
      return holders;
    });
  }

  #add(edges: WaitEdges): void {
    const { id, levels, next, awaitsPermit } = edges;
    this.#edges.set(id, edges);
    if (awaitsPermit === true) this.#permitWaiters.add(id);
    for (const level of levels) append(this.#queuedAt, level, id);
    for (const awaited of next) append(this.#waitersOf, awaited, id);
  }
}

function append<Key>(lists: Map<Key, InvocationId[]>, key: Key, id: InvocationId): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [id]);
  else list.push(id);
}

/**
 * Sends a query to a partition's leader, and returns the list in the response. Returns an empty
 * list if no leader responds.
 */
export async function queryLeaderForList<Item>(
  { inspect }: Pick<WaitSearchServices, "inspect">,
  query: { readonly partitionId: number; readonly name: string; readonly request: unknown },
): Promise<readonly Item[]> {
  try {
    const answer = await inspect({ ...query, leaderTimeoutMs: ANSWER_MS_MAX });
    return answer === undefined ? [] : decodeJson<readonly Item[]>(answer);
  } catch (error) {
    if (error instanceof ServerError) return [];
    throw error;
  }
}
