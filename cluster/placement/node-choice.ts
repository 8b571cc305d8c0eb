import { regionOf } from "#base/replication-text";
import type { Replication } from "./replication.ts";

export interface PlacementNode {
  readonly nodeId: number;
  /** Failure domain; nodes without one share the empty zone. */
  readonly zone: string;
  /** The machine that the node runs on. A partition has at most one replica per machine. */
  readonly machine: string;
  /**
   * True if the node may hold replicas: it has the required roles, and no operator has excluded it.
   */
  readonly isEligible: boolean;
  readonly isAlive: boolean;
  /**
   * True if the node's replicas must be replaced, because it has been dead for too long or an
   * operator has marked it as gone.
   */
  readonly isGone: boolean;
}

/** Counts replicas per node, machine or zone, so that placement can balance them. */
export class ReplicaCounts<Key extends number | string> {
  readonly #counts = new Map<Key, number>();

  of(key: Key): number {
    return this.#counts.get(key) ?? 0;
  }

  add(key: Key, count: number): void {
    this.#counts.set(key, this.of(key) + count);
  }
}

/** The number of replicas on each node and on each machine. */
export class NodeReplicaCounts {
  readonly #nodes = new ReplicaCounts<number>();
  readonly #machines = new ReplicaCounts<string>();

  add({ nodeId, machine }: PlacementNode, count: number): void {
    this.#nodes.add(nodeId, count);
    this.#machines.add(machine, count);
  }

  of({ nodeId }: PlacementNode): number {
    return this.#nodes.of(nodeId);
  }

  /**
   * Compares two nodes by replica count, and breaks ties by the counts of their machines. The
   * result is positive if `left` has more.
   */
  compare(left: PlacementNode, right: PlacementNode): number {
    const byNode = this.of(left) - this.of(right);
    if (byNode !== 0) return byNode;
    return this.#machines.of(left.machine) - this.#machines.of(right.machine);
  }

  /**
   * True if moving one replica from `from` to `to` evens out the replica counts of the two nodes.
   * If it would only swap their counts, it must even out the counts of their machines.
   */
  isWorthMoving(from: PlacementNode, to: PlacementNode): boolean {
    const difference = this.of(from) - this.of(to);
    if (difference !== 1) return difference > 1;
    return this.#machines.of(from.machine) - this.#machines.of(to.machine) > 1;
  }
}

/** Counts the distinct machines that the nodes run on. Replicas on one machine fail together. */
export function machineCount(nodes: readonly PlacementNode[]): number {
  return new Set(nodes.map(({ machine }) => machine)).size;
}

/** The input of `chooseNodes`, which picks nodes for a partition. */
export interface NodeSelectionInput {
  readonly count: number;
  readonly replication: Replication;
  readonly candidates: readonly PlacementNode[];
  /** Nodes that already hold a replica of the partition and keep it. */
  readonly taken: readonly PlacementNode[];
  readonly loads: NodeReplicaCounts;
  /**
   * The candidate index at which tie-breaking starts. It varies between partitions, so that they
   * prefer different nodes.
   */
  readonly rotation: number;
}

/**
 * Picks nodes one by one, each on a different machine. It prefers the zone with the fewest replicas
 * of the partition, and then the node with the fewest replicas overall. If the replication names
 * regions, the region with the fewest replicas comes before both.
 */
export function chooseNodes(choice: NodeSelectionInput): PlacementNode[] {
  const { candidates, loads, rotation, count } = choice;
  const size = candidates.length;
  const ranked = candidates.map((node, index) => ({
    node,
    rank: (((index - rotation) % size) + size) % size,
  }));
  const spansRegions = (choice.replication.regionCopies ?? 1) > 1;
  const regions = new ReplicaCounts<string>();
  const zones = new ReplicaCounts<string>();
  const machines = new Set<string>();
  const chosen: PlacementNode[] = [];
  const take = ({ zone, machine }: PlacementNode): void => {
    if (spansRegions) regions.add(regionOf(zone), 1);
    zones.add(zone, 1);
    machines.add(machine);
  };
  for (const node of choice.taken) take(node);
  while (chosen.length < count) {
    const left = ranked.filter(({ node }) => !machines.has(node.machine));
    if (left.length === 0) break;
    const { node } = left.reduce((best, each) => (isBetter(each, best) ? each : best));
    chosen.push(node);
    take(node);
  }
  return chosen;

  function isBetter(left: Candidate, right: Candidate): boolean {
    const byRegion = regions.of(regionOf(left.node.zone)) - regions.of(regionOf(right.node.zone));
    if (byRegion !== 0) return byRegion < 0;
    const byZone = zones.of(left.node.zone) - zones.of(right.node.zone);
    if (byZone !== 0) return byZone < 0;
    const byLoad = loads.compare(left.node, right.node);
    return byLoad === 0 ? left.rank < right.rank : byLoad < 0;
  }
}

interface Candidate {
  readonly node: PlacementNode;
  readonly rank: number;
}
