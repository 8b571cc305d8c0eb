/** Estimates how many tickets go before one, from the weights and lengths of the other lanes. */
import { OWN, pathOfNode, readClass } from "#core/state-machine/flow-control/home/lane-names";
import { AGAIN_WEIGHT, weightOfClass } from "#core/state-machine/flow-control/home/turns";
import { ruledLevels } from "#core/state-machine/flow-control/levels";
import { blockName, type QueuePlace } from "#core/state-machine/flow-control/limit-tables";
import { levelsOf } from "#core/state-machine/flow-control/tickets";
import type { PartitionState } from "#core/state-machine/index";

interface Sibling {
  readonly name: string;
  readonly waiting: number;
  readonly weight: number;
}

/** The children of a node, in the order in which their lanes will be empty. */
class Siblings {
  readonly all: readonly Sibling[];
  /** The tickets of those before each index, and the weights of those from it on. */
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

  /** How many tickets go while a sibling of weight 1 has this many turns. */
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

type Tree = ReadonlyMap<string, Siblings>;

/** A larger tree is kept for a while, since pages and lists ask again and again. */
const FRESH_NODES_MAX = 200;
const KEPT_MS = 2_000;
const trees = new WeakMap<object, { readonly tree: Tree; readonly atMs: number }>();

export class TurnForecast {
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

  /** The position of a ticket at each level of its path, from the top; 1 is next. */
  positionsOf({ lane, number }: QueuePlace): readonly number[] {
    const row = this.#state.limits.nodes.get(lane);
    const { first = number, last = number } = row?.lane ?? {};
    // Tickets that have left the middle of a lane are taken to be spread evenly.
    const density = last === first ? 0 : ((row?.waiting ?? 1) - 1) / (last - first);
    let position = 1 + Math.max(0, number - first) * density;
    const names = levelsOf(lane);
    const positions: number[] = [];
    for (let depth = names.length - 1; depth > 1; depth--) {
      const [above, name] = names.slice(depth - 1) as [string, string];
      const served = this.#tree.get(above)?.servedIn(position / this.#weightOf(name)) ?? 0;
      position = this.#isSpent(name) ? position + served : Math.max(position, served);
      if (!above.endsWith(`/${OWN}`)) positions.unshift(this.#withClasses(names, above, position));
    }
    return positions;
  }

  /** Adds the tickets that other priorities have at the level of a node. */
  #withClasses([root = "", own = ""]: readonly string[], node: string, position: number): number {
    const rounds = position / this.#weightOf(own);
    let sum = position;
    for (const { name, weight } of this.#tree.get(root)?.all ?? []) {
      const other = this.#state.limits.nodes.get(name + node.slice(own.length));
      if (name !== own) sum += Math.min(other?.waiting ?? 0, rounds * weight);
    }
    return Math.round(sum);
  }

  #readTree(): Tree {
    const children = new Map<string, Sibling[]>();
    for (const [name, { waiting }] of this.#state.limits.nodes.rows) {
      const end = name.lastIndexOf("/");
      if (end < 0 || this.#isSpent(name)) continue;
      const siblings = children.get(name.slice(0, end)) ?? [];
      children.set(name.slice(0, end), siblings);
      siblings.push({ name, waiting, weight: this.#weightOf(name) });
    }
    return new Map(Array.from(children, ([name, siblings]) => [name, new Siblings(siblings)]));
  }

  /** A key whose budget is spent takes no turns from its siblings. */
  #isSpent(name: string): boolean {
    const components = name.split("/");
    if (components.length < 3 || components.includes(OWN)) return false;
    return this.#state.limits.blocks.get(blockName(pathOfNode(name), "units"))?.cause === "budget";
  }

  #weightOf(name: string): number {
    const components = name.split("/");
    if (components.length === 2) return weightOfClass(readClass(components[1] as string));
    if (components.includes(OWN)) return components.at(-1) === "again" ? AGAIN_WEIGHT : 1;
    return ruledLevels(this.#state.rules(), pathOfNode(name)).at(-1)?.limits.weight ?? 1;
  }
}
