import { isSameSet } from "#base/same-set";
import { crowdingOf, isSpreadEnough } from "./failure-domains.ts";
import { findNeededReplicas } from "./needed-replicas.ts";
import {
  chooseNodes,
  machineCount,
  NodeReplicaCounts,
  type PlacementNode,
  ReplicaCounts,
} from "./node-choice.ts";
import {
  allReplicas,
  type PartitionPlacement,
  type PlacementTable,
  withReplicasOnNodes,
} from "./placement-table.ts";
import { voterCountFor } from "./replication.ts";

/** Membership of a partition's group, as its leader reports it. */
export interface ObservedGroup {
  readonly leaderNode: number;
  /**
   * The voters. During joint consensus, this includes both the incoming and the outgoing voters.
   */
  readonly voters: readonly number[];
  /** Voters and learners. */
  readonly members: readonly number[];
  readonly isJoint: boolean;
  /**
   * True if this membership is confirmed: every reachable voter has it on disk, and those voters
   * are a majority.
   */
  readonly isKnown: boolean;
}

export interface PlacementInput {
  readonly table: PlacementTable;
  readonly nodes: readonly PlacementNode[];
  /**
   * The observed groups by partition id. Partitions without a leader are absent, and are not
   * changed.
   */
  readonly groups: ReadonlyMap<number, ObservedGroup>;
  /** The maximum number of partitions that may be moving to or from one node at a time. */
  readonly changesPerNodeMax: number;
}

/**
 * Plans the next change of the partition table, or returns `undefined` if there is nothing to do.
 *
 * It drops leaving replicas that their group has removed, replaces replicas on dead and drained
 * nodes, adds missing replicas and removes surplus ones. If none of that is needed, it spreads
 * replicas over the regions and zones that the replication asks for, and then balances them across
 * nodes.
 *
 * Only a few partitions change per node at a time. A replica on a dead node is removed only if a
 * live node replaces it, because that node may return, or if an operator has given the node up.
 */
export function planPlacement(input: PlacementInput): PlacementTable | undefined {
  return new Planner(input).plan();
}

/** True if the group's membership matches the partition table exactly. */
export function isPlacementSettled(partition: PartitionPlacement, group: ObservedGroup): boolean {
  return (
    partition.leaving.length === 0 &&
    !group.isJoint &&
    group.voters.length === partition.replicas.length &&
    group.members.length === partition.replicas.length &&
    partition.replicas.every(({ replicaId }) => group.voters.includes(replicaId))
  );
}

interface ReplicaMove {
  readonly partition: PartitionPlacement;
  readonly from: number;
  readonly to: number;
}

/**
 * Holds the state of one `planPlacement` run: the load of each node, the moves in progress, and the
 * partitions changed so far.
 */
class Planner {
  readonly #input: PlacementInput;
  readonly #nodes: ReadonlyMap<number, PlacementNode>;
  readonly #eligible: readonly PlacementNode[];
  readonly #voterCount: number;
  readonly #loads = new NodeReplicaCounts();
  /** The number of partitions that are moving to or from each node. */
  readonly #changing = new ReplicaCounts<number>();
  readonly #changed = new Map<number, PartitionPlacement>();

  constructor(input: PlacementInput) {
    this.#input = input;
    const { table, nodes } = input;
    this.#nodes = new Map(nodes.map((node) => [node.nodeId, node]));
    const eligible = nodes.filter((node) => node.isEligible);
    // Count dead nodes too, so that losing a node makes partitions replace their replicas on it,
    // and never lowers their target number of replicas.
    this.#voterCount = voterCountFor(table.replication, machineCount(eligible));
    for (const partition of table.partitions) {
      for (const { nodeId } of partition.replicas) this.#addLoad(nodeId, 1);
      this.#countChanges(partition);
    }
    // An empty node may have started from the wrong directory, and must then get no only copy.
    const shunsEmpty = this.#voterCount === 1 && table.partitions.some((one) => this.#isLost(one));
    const isEmpty = ({ nodeId }: PlacementNode) =>
      table.partitions.every(({ replicas }) => replicas.every((one) => one.nodeId !== nodeId));
    this.#eligible = eligible.filter((node) => !node.isGone && !(shunsEmpty && isEmpty(node)));
  }

  plan(): PlacementTable | undefined {
    const { table, groups } = this.#input;
    for (const partition of table.partitions) {
      const group = groups.get(partition.partitionId);
      if (group === undefined) continue;
      const pruned = this.#prune(partition, group);
      if (!pruned.isPlacementFrozen && this.#voterCount > 0) this.#improve(pruned, group);
      this.#keepNeeded(this.#changed.get(pruned.partitionId) ?? pruned, group);
    }
    if (this.#changed.size === 0) this.#spread();
    if (this.#changed.size === 0) this.#fillEvenly();
    if (this.#changed.size === 0) return undefined;
    const partitions = table.partitions.map(
      (partition) => this.#changed.get(partition.partitionId) ?? partition,
    );
    return { ...table, partitions };
  }

  /**
   * Drops leaving replicas that are no longer members, which lets their nodes destroy them. The
   * remaining voters must have stored the new membership first: a voter that restarts with the
   * older membership needs the votes of the removed replicas.
   */
  #prune(partition: PartitionPlacement, group: ObservedGroup): PartitionPlacement {
    if (!group.isKnown) return partition;
    const leaving = partition.leaving.filter(({ replicaId }) => group.members.includes(replicaId));
    if (leaving.length === partition.leaving.length) return partition;
    const pruned = { ...partition, leaving };
    this.#changed.set(pruned.partitionId, pruned);
    return pruned;
  }

  /** Brings a partition to its target number of replicas, on eligible nodes. */
  #improve(partition: PartitionPlacement, group: ObservedGroup): void {
    const current = partition.replicas.map(({ nodeId }) => nodeId);
    const keepable = current.filter((nodeId) => this.#isKeepable(nodeId));
    const isUnsettled = !isPlacementSettled(partition, group);
    // While a change is in progress, replan only if one of its target nodes is gone or ineligible.
    if (isUnsettled && keepable.length === current.length) return;
    if (isUnsettled && this.#turnBack(partition, group)) return;
    const kept = isUnsettled ? keepable : this.#onePerMachine(keepable, group.leaderNode);
    const missing = Math.max(0, this.#voterCount - kept.length);
    const added = missing === 0 ? [] : this.#additions(partition, kept, missing);
    const wanted = [...kept, ...added];
    if (wanted.length > this.#voterCount) this.#dropSurplus(wanted, group.leaderNode);
    this.#retain(wanted, current);
    if (isSameSet(wanted, current)) return;
    // The group could not finish a change to members of which half are down.
    if (!this.#hasLiveMajority(wanted)) return;
    const gone = current.filter((nodeId) => !wanted.includes(nodeId));
    if (!this.#hasCapacity([...added, ...gone.filter((nodeId) => this.#isAlive(nodeId))])) return;
    this.#change(partition, wanted);
  }

  /**
   * Takes back the leaving replicas that still vote, if the replicas that were to stay have lost
   * their majority for good. Returns true if it does.
   */
  #turnBack(partition: PartitionPlacement, group: ObservedGroup): boolean {
    const { replicas, leaving } = partition;
    const nodeIds = replicas.map(({ nodeId }) => nodeId);
    if (group.isJoint || this.#hasLiveMajority(nodeIds)) return false;
    const back = leaving.filter(
      ({ nodeId, replicaId }) =>
        group.voters.includes(replicaId) && this.#isAlive(nodeId) && !nodeIds.includes(nodeId),
    );
    if (back.length === 0) return false;
    const lost = replicas.filter(
      ({ nodeId }) => !this.#isAlive(nodeId) && !this.#isKeepable(nodeId),
    );
    const turned = {
      ...partition,
      replicas: [...replicas.filter((replica) => !lost.includes(replica)), ...back],
      leaving: [...leaving.filter((replica) => !back.includes(replica)), ...lost],
    };
    if (!this.#hasLiveMajority(turned.replicas.map(({ nodeId }) => nodeId))) return false;
    this.#changed.set(partition.partitionId, turned);
    return true;
  }

  /** Takes back the leaving replicas that the partition cannot spare. */
  #keepNeeded(partition: PartitionPlacement, group: ObservedGroup): void {
    const { table, nodes } = this.#input;
    const needed = findNeededReplicas(partition, group.voters, table.replication, nodes);
    if (needed.length === 0 || !group.isKnown) return;
    const replicas = [...partition.replicas, ...needed];
    if (!this.#hasLiveMajority(replicas.map(({ nodeId }) => nodeId))) return;
    const leaving = partition.leaving.filter((replica) => !needed.includes(replica));
    this.#changed.set(partition.partitionId, { ...partition, replicas, leaving });
  }

  /** True if a replica may move for a better spread. A partition first gets all its replicas. */
  #mayMove(partition: PartitionPlacement): boolean {
    const group = this.#input.groups.get(partition.partitionId);
    if (group === undefined || partition.isPlacementFrozen) return false;
    return partition.replicas.length >= this.#voterCount && isPlacementSettled(partition, group);
  }

  #hasLiveMajority(nodeIds: readonly number[]): boolean {
    return nodeIds.filter((nodeId) => this.#isAlive(nodeId)).length > nodeIds.length / 2;
  }

  /**
   * Picks live nodes for a partition's new replicas. It picks the best nodes even if they are busy
   * with other replica moves: waiting for them is temporary, while a worse placement would be
   * permanent.
   */
  #additions(
    partition: PartitionPlacement,
    kept: readonly number[],
    count: number,
  ): readonly number[] {
    const taken = new Set(allReplicas(partition).map(({ nodeId }) => nodeId));
    const chosen = chooseNodes({
      count,
      replication: this.#input.table.replication,
      candidates: this.#eligible.filter((node) => node.isAlive && !taken.has(node.nodeId)),
      taken: this.#known(kept),
      loads: this.#loads,
      rotation: partition.partitionId,
    });
    return chosen.map(({ nodeId }) => nodeId);
  }

  /**
   * If `wanted` has fewer nodes than the target number of voters, fills it up with nodes whose
   * replicas were to be removed, live nodes first.
   */
  #retain(wanted: number[], current: readonly number[]): void {
    const others = current.filter((nodeId) => !wanted.includes(nodeId) && !this.#isGivenUp(nodeId));
    others.sort((left, right) => Number(this.#isAlive(right)) - Number(this.#isAlive(left)));
    while (wanted.length < this.#voterCount && others.length > 0) {
      wanted.push(others.shift() as number);
    }
  }

  /**
   * Keeps one replica per machine. It prefers the leader, then live nodes, then the least loaded
   * node.
   */
  #onePerMachine(nodeIds: readonly number[], leaderNode: number): readonly number[] {
    const rank = (node: PlacementNode): number =>
      node.nodeId === leaderNode ? -1 : this.#loads.of(node) + (node.isAlive ? 0 : 1e9);
    const byWorth = this.#known(nodeIds).toSorted((left, right) => rank(left) - rank(right));
    const machines = new Set<string>();
    const staying = new Set<number>();
    for (const { nodeId, machine } of byWorth) {
      if (!machines.has(machine)) staying.add(nodeId);
      machines.add(machine);
    }
    return nodeIds.filter((nodeId) => staying.has(nodeId));
  }

  #dropSurplus(wanted: number[], leaderNode: number): void {
    while (wanted.length > this.#voterCount) {
      const victim = wanted.reduce((worst, nodeId) =>
        this.#surplusRank(nodeId, wanted, leaderNode) > this.#surplusRank(worst, wanted, leaderNode)
          ? nodeId
          : worst,
      );
      wanted.splice(wanted.indexOf(victim), 1);
    }
  }

  /**
   * Ranks a replica for removal, highest first: one on a dead node, then by how many replicas share
   * its zone, then by its node's load. In a tie, the leader is removed last.
   */
  #surplusRank(nodeId: number, wanted: readonly number[], leaderNode: number): number {
    const zone = this.#zoneOf(nodeId);
    const sharing = wanted.filter((other) => this.#zoneOf(other) === zone).length;
    const load = this.#known([nodeId]).reduce((sum, node) => sum + this.#loads.of(node), 0);
    const dead = this.#isAlive(nodeId) ? 0 : 1;
    return dead * 1e12 + sharing * 1e9 + load * 10 + (nodeId === leaderNode ? 0 : 1);
  }

  /**
   * Moves one replica of each partition that spans too few regions or zones, as after a lost zone
   * has come back. The moves end, since each lowers the partition's `crowdingOf` score and load
   * balancing never raises it.
   */
  #spread(): void {
    const { table } = this.#input;
    const living = this.#eligible.filter(({ isAlive }) => isAlive);
    for (const partition of table.partitions) {
      const nodeIds = partition.replicas.map(({ nodeId }) => nodeId);
      if (isSpreadEnough(table.replication, this.#zonesOf(nodeIds))) continue;
      if (!this.#mayMove(partition)) continue;
      const moves = nodeIds.flatMap((from) => {
        const others = nodeIds.filter((nodeId) => nodeId !== from);
        const machines = new Set(this.#known(others).map(({ machine }) => machine));
        return living
          .filter(({ machine }) => !machines.has(machine))
          .map((to) => ({ from, to, others, crowding: this.#crowding([...others, to.nodeId]) }));
      });
      const [best] = moves.sort(
        (left, right) => left.crowding - right.crowding || this.#loads.compare(left.to, right.to),
      );
      if (best === undefined || best.crowding >= this.#crowding(nodeIds)) continue;
      const { from, to, others } = best;
      if (this.#hasCapacity([from, to.nodeId])) this.#change(partition, [...others, to.nodeId]);
    }
  }

  /**
   * Moves replicas from the most loaded nodes to the least loaded. Runs only if no other change was
   * planned.
   */
  #fillEvenly(): void {
    const living = this.#eligible.filter(({ isAlive }) => isAlive);
    for (let round = 0; round < this.#input.changesPerNodeMax; round++) {
      const move = this.#bestMove(living);
      if (move === undefined || !this.#hasCapacity([move.from, move.to])) return;
      const { partition, from, to } = move;
      const nodeIds = partition.replicas.map(({ nodeId }) => (nodeId === from ? to : nodeId));
      this.#change(partition, nodeIds);
    }
  }

  /**
   * Finds a move from the most loaded node that can give up a replica to the least loaded node that
   * can take it.
   */
  #bestMove(nodes: readonly PlacementNode[]): ReplicaMove | undefined {
    const byLoad = nodes.toSorted((left, right) => this.#loads.compare(left, right));
    for (const from of byLoad.toReversed()) {
      for (const to of byLoad) {
        if (!this.#loads.isWorthMoving(from, to)) break;
        const partition = this.#movable(from, to);
        if (partition !== undefined) return { partition, from: from.nodeId, to: to.nodeId };
      }
    }
    return undefined;
  }

  /**
   * Finds a settled partition that can move between the two nodes, preferring a partition that
   * `from` does not lead.
   */
  #movable(from: PlacementNode, to: PlacementNode): PartitionPlacement | undefined {
    const { table, groups } = this.#input;
    const fitting = table.partitions.filter((partition) => {
      if (this.#changed.has(partition.partitionId) || !this.#mayMove(partition)) return false;
      const nodeIds = partition.replicas.map(({ nodeId }) => nodeId);
      if (!nodeIds.includes(from.nodeId) || nodeIds.includes(to.nodeId)) return false;
      const others = nodeIds.filter((nodeId) => nodeId !== from.nodeId);
      if (this.#known(others).some(({ machine }) => machine === to.machine)) return false;
      const moved = [...others, to.nodeId];
      if (this.#crowding(moved) > this.#crowding(nodeIds)) return false;
      return this.#zoneCount(moved) >= this.#zoneCount(nodeIds);
    });
    const isLedThere = ({ partitionId }: PartitionPlacement) =>
      groups.get(partitionId)?.leaderNode === from.nodeId;
    return fitting.find((partition) => !isLedThere(partition)) ?? fitting[0];
  }

  #change(partition: PartitionPlacement, nodeIds: readonly number[]): void {
    const current = partition.replicas.map(({ nodeId }) => nodeId);
    for (const nodeId of nodeIds) if (!current.includes(nodeId)) this.#count(nodeId, 1);
    for (const nodeId of current) if (!nodeIds.includes(nodeId)) this.#count(nodeId, -1);
    this.#changed.set(partition.partitionId, withReplicasOnNodes(partition, nodeIds));
  }

  #count(nodeId: number, difference: number): void {
    this.#addLoad(nodeId, difference);
    this.#changing.add(nodeId, 1);
  }

  #addLoad(nodeId: number, count: number): void {
    for (const node of this.#known([nodeId])) this.#loads.add(node, count);
  }

  /** Counts a partition's pending moves against the nodes that it is joining or leaving. */
  #countChanges(partition: PartitionPlacement): void {
    const group = this.#input.groups.get(partition.partitionId);
    for (const { nodeId } of partition.leaving) this.#changing.add(nodeId, 1);
    if (group === undefined) return;
    for (const { nodeId, replicaId } of partition.replicas) {
      if (!group.voters.includes(replicaId)) this.#changing.add(nodeId, 1);
    }
  }

  #hasCapacity(nodeIds: readonly number[]): boolean {
    return nodeIds.every((nodeId) => this.#changing.of(nodeId) < this.#input.changesPerNodeMax);
  }

  #isKeepable(nodeId: number): boolean {
    const node = this.#nodes.get(nodeId);
    return node?.isEligible === true && !node.isGone;
  }

  /** True for a dead node that an operator has taken out. Its replicas will never help again. */
  #isGivenUp(nodeId: number): boolean {
    const node = this.#nodes.get(nodeId);
    return node?.isGone === true && !node.isAlive && !node.isEligible;
  }

  /** True if all replicas are given up, as after an empty node has taken their node's name. */
  #isLost(partition: PartitionPlacement): boolean {
    return allReplicas(partition).every(({ nodeId }) => this.#isGivenUp(nodeId));
  }

  /** Returns the nodes with these ids, skipping unknown ids. */
  #known(nodeIds: readonly number[]): readonly PlacementNode[] {
    return nodeIds.flatMap((nodeId) => this.#nodes.get(nodeId) ?? []);
  }

  #isAlive(nodeId: number): boolean {
    return this.#nodes.get(nodeId)?.isAlive === true;
  }

  #zoneOf(nodeId: number): string {
    return this.#nodes.get(nodeId)?.zone ?? "";
  }

  #zoneCount(nodeIds: readonly number[]): number {
    return new Set(this.#zonesOf(nodeIds)).size;
  }

  #zonesOf(nodeIds: readonly number[]): string[] {
    return nodeIds.map((nodeId) => this.#zoneOf(nodeId));
  }

  #crowding(nodeIds: readonly number[]): number {
    return crowdingOf(this.#input.table.replication, this.#zonesOf(nodeIds));
  }
}
