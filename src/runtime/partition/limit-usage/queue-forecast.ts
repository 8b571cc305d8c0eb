/**
 * Estimates how many tickets are granted before a given ticket, from the weights and lengths of the
 * other queues.
 */

import {
  RESUMED_CALL_WEIGHT,
  weightOfClass,
} from "#core/state-machine/flow-control/coordinator/fair-queueing";
import {
  limitPathOfQueueNode,
  PATH_END_MARK,
  parseQueueTag,
  parseTicketClass,
  ticketKindOfQueue,
} from "#core/state-machine/flow-control/coordinator/queue-names";
import { limitLevelsWithRules } from "#core/state-machine/flow-control/levels";
import { blockRowName, type QueuePosition } from "#core/state-machine/flow-control/limit-tables";
import { levelsOf } from "#core/state-machine/flow-control/tickets";
import type { PartitionState } from "#core/state-machine/index";

interface Sibling {
  readonly name: string;
  readonly waiting: number;
  readonly weight: number;
}

/** The children of a node in the queue tree, in the order in which their queues will be empty. */
class Siblings {
  readonly all: readonly Sibling[];
  /**
   * Prefix sums over `all`: element i is the number of tickets queued at the siblings before i.
   * `#weightFrom[i]` is the total weight of the siblings from i on.
   */
  readonly #waitingBefore = [0];
  readonly #weightFrom: number[] = [];

  constructor(siblings: readonly Sibling[]) {
    this.all = siblings.toSorted((a, b) => a.waiting / a.weight - b.waiting / b.weight);
    let weight = siblings.reduce((sum, each) => sum + each.weight, 0);
    for (const each of this.all) {
      this.#waitingBefore.push((this.#waitingBefore.at(-1) as number) + each.waiting);
      this.#weightFrom.push(weight);
      weight -= each.weight;
    }
  }

  /**
   * Returns the total number of tickets that these sibling queues are granted while a queue of
   * weight 1 is served `rounds` times.
   */
  servedIn(rounds: number): number {
    let [low, high] = [0, this.all.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      const { waiting, weight } = this.all[middle] as Sibling;
      if (waiting / weight <= rounds) low = middle + 1;
      else high = middle;
    }
    return (this.#waitingBefore[low] as number) + rounds * (this.#weightFrom[low] ?? 0);
  }
}

interface Tree {
  /**
   * The children of each node in the queue tree, with their numbers of waiting tickets. Tickets
   * that wait for a budget's next period are not counted, since all others overtake them.
   */
  readonly children: ReadonlyMap<string, Siblings>;
  /**
   * For each node of the queue tree, the number of tickets at or below it that are deferred to a
   * budget's next period.
   */
  readonly deferred: ReadonlyMap<string, number>;
}

function isDeferred(queue: string): boolean {
  return parseQueueTag(queue)?.unit !== undefined;
}

/**
 * A queue tree with more nodes than this is cached for `KEPT_MS` instead of being rebuilt for each
 * query, since views query it repeatedly.
 */
const FRESH_NODES_MAX = 200;
const KEPT_MS = 2_000;
const trees = new WeakMap<object, { readonly tree: Tree; readonly atMs: number }>();

/**
 * Estimates a ticket's position in the tree of weighted fair queues, without visiting each ticket.
 * Its number gives the position in its own queue. Each level above adds the tickets that sibling
 * queues get first, in proportion to their weights.
 */
export class QueueForecast {
  readonly #state: PartitionState;
  readonly #tree: Tree;

  constructor(state: PartitionState, nowMs: number) {
    this.#state = state;
    const { nodes } = state.limits;
    const kept = nodes.rows.size > FRESH_NODES_MAX ? trees.get(nodes) : undefined;
    const isFresh = kept !== undefined && Math.abs(nowMs - kept.atMs) < KEPT_MS;
    this.#tree = isFresh ? kept.tree : this.#readTree();
    if (!isFresh) trees.set(nodes, { tree: this.#tree, atMs: nowMs });
  }

  /**
   * Returns a waiting ticket's queue position at each prefix of its limit path, shortest prefix
   * first. Position 1 is served next.
   */
  positionsOf({ lane: queue, number }: QueuePosition): readonly number[] {
    const row = this.#state.limits.nodes.get(queue);
    const { first = number, last = number } = row?.lane ?? {};
    // Assume that the gaps left by removed tickets are spread evenly over the queue.
    const density = last === first ? 0 : ((row?.waiting ?? 1) - 1) / (last - first);
    let position = 1 + Math.max(0, number - first) * density;
    const names = levelsOf(queue);
    // A ticket that waits for a budget's next period goes first when that period begins, so only
    // its position in its own queue counts.
    if (isDeferred(queue))
      return levelsOf(limitPathOfQueueNode(queue)).map(() => Math.round(position));
    const positions: number[] = [];
    for (let depth = names.length - 1; depth > 1; depth--) {
      const [above, name] = names.slice(depth - 1) as [string, string];
      const served = this.#tree.children.get(above)?.servedIn(position / this.#weightOf(name)) ?? 0;
      position = this.#isSpent(name) ? position + served : Math.max(position, served);
      if (!above.endsWith(`/${PATH_END_MARK}`))
        positions.unshift(this.#withClasses(names, above, position));
    }
    return positions;
  }

  /**
   * Adds to a queue position the tickets of other priority classes that are served first at the
   * same limit path.
   */
  #withClasses([root = "", own = ""]: readonly string[], node: string, position: number): number {
    const rounds = position / this.#weightOf(own);
    let sum = position;
    for (const { name, weight } of this.#tree.children.get(root)?.all ?? []) {
      const other = name + node.slice(own.length);
      const all = this.#state.limits.nodes.get(other)?.waiting ?? 0;
      const waiting = Math.max(0, all - (this.#tree.deferred.get(other) ?? 0));
      if (name !== own) sum += Math.min(waiting, rounds * weight);
    }
    return Math.round(sum);
  }

  #readTree(): Tree {
    const children = new Map<string, Sibling[]>();
    const deferred = new Map<string, number>();
    const { rows } = this.#state.limits.nodes;
    for (const [queue, { waiting }] of rows) {
      if (!isDeferred(queue)) continue;
      for (const name of levelsOf(queue)) deferred.set(name, (deferred.get(name) ?? 0) + waiting);
    }
    for (const [name, row] of rows) {
      const end = name.lastIndexOf("/");
      const waiting = row.waiting - (deferred.get(name) ?? 0);
      if (end < 0 || waiting === 0 || this.#isSpent(name)) continue;
      const siblings = children.get(name.slice(0, end)) ?? [];
      children.set(name.slice(0, end), siblings);
      siblings.push({ name, waiting, weight: this.#weightOf(name) });
    }
    const sorted = Array.from(children, ([name, all]) => [name, new Siblings(all)] as const);
    return { children: new Map(sorted), deferred };
  }

  /**
   * Returns true if the limit path of this queue node has spent its budget. The sibling queues are
   * then served without it.
   */
  #isSpent(name: string): boolean {
    const components = name.split("/");
    if (components.length < 3 || components.includes(PATH_END_MARK)) return false;
    const blockOf = (lack: string) =>
      this.#state.limits.blocks.get(blockRowName(limitPathOfQueueNode(name), lack));
    return (blockOf("budget") ?? blockOf("units"))?.cause === "budget";
  }

  #weightOf(name: string): number {
    const components = name.split("/");
    if (components.length === 2) return weightOfClass(parseTicketClass(components[1] as string));
    const kind = ticketKindOfQueue(name);
    if (components.includes(PATH_END_MARK))
      return kind === "again" || kind === "yielded" ? RESUMED_CALL_WEIGHT : 1;
    return (
      limitLevelsWithRules(this.#state.rules(), limitPathOfQueueNode(name)).at(-1)?.limits.weight ??
      1
    );
  }
}
