/** A partition's current leader and possible successors: the input of leader balancing. */
export interface PartitionLeadership {
  readonly partitionId: number;
  readonly leaderNode: number;
  /** Live nodes, other than the leader's, with a voter that could take over immediately. */
  readonly followerNodes: readonly number[];
  readonly pinnedNode: number | undefined;
  readonly isFrozen: boolean;
  /** Balancing leaves such a leader alone, since the next one would begin the snapshot again. */
  readonly isSendingSnapshot?: boolean;
}

/** A live node, as the leader balancer sees it. */
export interface LeaderBalancingNode {
  readonly nodeId: number;
  /**
   * The node's machine. Between equally busy nodes, balancing prefers the machine with fewer
   * leaders.
   */
  readonly machine: string;
  /**
   * True if balancing may move leaders here: the node can lead, is not draining, gets no snapshot,
   * and has not just come back.
   */
  readonly isTarget: boolean;
  /** True if the node must transfer all its leaderships away. */
  readonly isDraining: boolean;
}

export interface LeaderTransfer {
  readonly partitionId: number;
  readonly fromNode: number;
  readonly toNode: number;
}

/** The leader counts of two nodes may differ by this much without causing a transfer. */
const HYSTERESIS = 1;
/**
 * Each balancing round moves only 1/`ROUNDS` of the surplus leaders, because a transfer briefly
 * makes its partition unavailable.
 */
const ROUNDS = 4;

export interface LeaderPlanInput {
  readonly partitions: readonly PartitionLeadership[];
  readonly nodes: readonly LeaderBalancingNode[];
  /** If false, only pinned leaders and the leaders on draining nodes move. */
  readonly isBalancing: boolean;
}

/**
 * Plans this round's leadership transfers. It moves pinned leaders to their pinned node, moves
 * leaders off draining nodes, and balances the remaining leaders.
 */
export function planLeaderTransfers({
  partitions,
  nodes,
  isBalancing,
}: LeaderPlanInput): LeaderTransfer[] {
  const movable = partitions.filter((partition) => !partition.isFrozen);
  const counts = new Map(nodes.map(({ nodeId }) => [nodeId, 0]));
  for (const { leaderNode } of partitions) count(counts, leaderNode, 1);
  const draining = new Set(nodes.filter((node) => node.isDraining).map(({ nodeId }) => nodeId));
  const targets = nodes.filter((node) => node.isTarget).map(({ nodeId }) => nodeId);
  const transfers: LeaderTransfer[] = [];
  const moved = new Set<number>();
  const move = (partition: PartitionLeadership, toNode: number) => {
    const { partitionId, leaderNode } = partition;
    transfers.push({ partitionId, fromNode: leaderNode, toNode });
    moved.add(partitionId);
    count(counts, leaderNode, -1);
    count(counts, toNode, 1);
  };
  for (const partition of movable) {
    const { pinnedNode, leaderNode, followerNodes } = partition;
    const isAway = pinnedNode !== undefined && pinnedNode !== leaderNode;
    if (isAway && followerNodes.includes(pinnedNode) && !draining.has(pinnedNode)) {
      move(partition, pinnedNode);
    } else if (draining.has(leaderNode)) {
      const open = followerNodes.filter((nodeId) => !draining.has(nodeId));
      const toNode = leastLoaded(open, counts);
      if (toNode !== undefined) move(partition, toNode);
    }
  }
  if (!isBalancing) return transfers;
  const machines = new Map(nodes.map(({ nodeId, machine }) => [nodeId, machine]));
  const free = movable.filter(
    ({ partitionId, pinnedNode, isSendingSnapshot }) =>
      pinnedNode === undefined && !isSendingSnapshot && !moved.has(partitionId),
  );
  balance({ partitions: free, targets, machines, counts, move });
  return transfers;
}

interface Balancing {
  readonly partitions: PartitionLeadership[];
  readonly targets: readonly number[];
  readonly machines: ReadonlyMap<number, string>;
  readonly counts: Map<number, number>;
  readonly move: (partition: PartitionLeadership, toNode: number) => void;
}

/**
 * Evens out the leader counts of the target nodes. It takes the best transfer repeatedly, but moves
 * only a fraction of the surplus per round.
 */
function balance({ partitions, targets, machines, counts, move }: Balancing): void {
  if (targets.length < 2) return;
  const countOf = (nodeId: number) => counts.get(nodeId) ?? 0;
  const total = targets.reduce((sum, nodeId) => sum + countOf(nodeId), 0);
  const fair = Math.ceil(total / targets.length);
  const excess = targets.reduce((sum, nodeId) => sum + Math.max(0, countOf(nodeId) - fair), 0);
  const candidates = [...partitions];
  for (let left = Math.max(1, Math.ceil(excess / ROUNDS)); left > 0; left--) {
    const onMachines = new Map<string | undefined, number>();
    for (const nodeId of targets) {
      const machine = machines.get(nodeId);
      onMachines.set(machine, (onMachines.get(machine) ?? 0) + countOf(nodeId));
    }
    const best = bestMove(candidates, targets, (nodeId) => ({
      onNode: countOf(nodeId),
      onMachine: onMachines.get(machines.get(nodeId)) ?? 0,
    }));
    if (best === undefined) return;
    candidates.splice(candidates.indexOf(best.partition), 1);
    move(best.partition, best.toNode);
  }
}

interface Move {
  readonly partition: PartitionLeadership;
  readonly toNode: number;
}

interface LeaderLoad {
  readonly onNode: number;
  readonly onMachine: number;
}

/**
 * Scores a transfer, where zero means that it is not worthwhile. The difference between the nodes'
 * leader counts decides first, then the difference between their machines.
 */
function gainOf(from: LeaderLoad, to: LeaderLoad): number {
  const onNode = from.onNode - to.onNode;
  if (onNode > HYSTERESIS) return onNode;
  // The two nodes would only swap their leader counts. That is worthwhile only if it evens out the
  // counts of their machines.
  const isBetween = onNode === HYSTERESIS && from.onMachine - to.onMachine > HYSTERESIS;
  return isBetween ? onNode : 0;
}

/**
 * Returns the transfer between the two nodes whose leader counts differ most, if any transfer is
 * worthwhile.
 */
function bestMove(
  candidates: readonly PartitionLeadership[],
  targets: readonly number[],
  load: (nodeId: number) => LeaderLoad,
): Move | undefined {
  let best: Move | undefined;
  let bestGain = 0;
  for (const partition of candidates) {
    if (!targets.includes(partition.leaderNode)) continue;
    for (const toNode of partition.followerNodes) {
      if (!targets.includes(toNode)) continue;
      const gain = gainOf(load(partition.leaderNode), load(toNode));
      if (gain <= bestGain) continue;
      best = { partition, toNode };
      bestGain = gain;
    }
  }
  return best;
}

function leastLoaded(
  nodeIds: readonly number[],
  counts: ReadonlyMap<number, number>,
): number | undefined {
  let best: number | undefined;
  for (const nodeId of nodeIds) {
    if (best === undefined || (counts.get(nodeId) ?? 0) < (counts.get(best) ?? 0)) best = nodeId;
  }
  return best;
}

function count(counts: Map<number, number>, nodeId: number, difference: number): void {
  counts.set(nodeId, (counts.get(nodeId) ?? 0) + difference);
}
