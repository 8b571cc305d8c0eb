/** The properties of a node that decide whether it becomes a voter of the metadata group. */
export interface MetadataVoterCandidate {
  readonly nodeId: number;
  /** The machine that the node runs on. Each machine has at most one vote. */
  readonly machine: string;
  /**
   * True for the first of the nodes that run on one machine, which is preferred as that machine's
   * voter.
   */
  readonly isFirst: boolean;
  /**
   * True if the node may vote in the metadata group: it has the required role, and is neither
   * disabled nor marked as gone.
   */
  readonly mayVote: boolean;
  /** True if an operator has drained all nodes of the machine. */
  readonly isDrained: boolean;
  readonly isAlive: boolean;
  /**
   * True if the node has been dead for so long that another node, if available, takes over its
   * vote.
   */
  readonly isGone: boolean;
}

/** The planned members of the metadata group; replica ids are node ids. */
export interface MetadataMembers {
  readonly voters: readonly number[];
  readonly learners: readonly number[];
}

/** Rates how well a set of metadata voters is spread over regions and zones. */
export interface VoterSpread {
  /** Scores how much these nodes share regions and zones. A lower score means a better spread. */
  crowdingOf(nodeIds: readonly number[]): number;
  isEnough(nodeIds: readonly number[]): boolean;
}

const ANY_SPREAD: VoterSpread = { crowdingOf: () => 0, isEnough: () => true };

/**
 * The most voters in the metadata group. Five tolerate two failures, and more would slow down
 * writes.
 */
const METADATA_VOTERS_MAX = 5;

/**
 * Plans the members of the metadata group. Every node has a replica. An odd number of up to five
 * nodes vote, each on a different machine.
 *
 * A current voter is replaced only if it is gone and a live node is available, if that improves the
 * spread over regions and zones, or by the first node of its own machine (which is the last to be
 * removed from that machine). Three nodes vote instead of five if three meet the required spread
 * and five do not. Drained machines may all be stopped at any time. So they stay a minority, and
 * get no new vote unless no voter may keep its own, and no other machine may have one.
 */
export function planMetadataMembers(
  nodes: readonly MetadataVoterCandidate[],
  voters: readonly number[],
  spread = ANY_SPREAD,
): MetadataMembers {
  const isVoter = ({ nodeId }: MetadataVoterCandidate) => voters.includes(nodeId);
  // A dead node cannot take over a vote, so the removal of a dead voter does not wait for one.
  const isRemovingDead = nodes.some((node) => isVoter(node) && !node.mayVote && !node.isAlive);
  const needsDrained = !nodes.some((node) => node.mayVote && (isVoter(node) || !node.isDrained));
  const isAvailable = (node: MetadataVoterCandidate) =>
    isVoter(node) ||
    (node.isDrained ? needsDrained && node.isAlive : node.isAlive || !isRemovingDead);
  const machines = Map.groupBy(
    nodes.filter((node) => node.mayVote && isAvailable(node)),
    ({ machine }) => machine,
  );
  const worth = (node: MetadataVoterCandidate): number => worthOf(node, voters);
  const byWorth = [...machines.values()].toSorted(
    (left, right) =>
      Math.max(...right.map(worth)) - Math.max(...left.map(worth)) ||
      lowestId(left) - lowestId(right),
  );
  const left = byWorth.map((machine) => voterOf(machine, voters));
  const count = oddUpTo(Math.min(METADATA_VOTERS_MAX, left.length, countMaxOf(left, voters)));
  const picked: number[] = [];
  while (picked.length < count) {
    const costs = left.map((node) =>
      worth(node) < LIVE_WORTH ? Number.MAX_VALUE : spread.crowdingOf([...picked, node.nodeId]),
    );
    picked.push(...ids(left.splice(costs.indexOf(Math.min(...costs)), 1)));
  }
  const three = picked.slice(0, 3);
  const chosen = new Set(!spread.isEnough(picked) && spread.isEnough(three) ? three : picked);
  return {
    voters: ids(nodes.filter(({ nodeId }) => chosen.has(nodeId))),
    learners: ids(nodes.filter(({ nodeId }) => !chosen.has(nodeId))),
  };
}

/**
 * Returns the most voters among whom the machines that stay have a majority. The group does not
 * shrink for that while one of them is down.
 */
function countMaxOf(nodes: readonly MetadataVoterCandidate[], voters: readonly number[]): number {
  const staying = nodes.filter(({ isDrained }) => !isDrained);
  if (staying.length === 0) return nodes.length;
  const count = 2 * staying.length - 1;
  return staying.every(({ isAlive }) => isAlive) ? count : Math.max(count, voters.length);
}

/** Chooses the node that votes for a machine, given that machine's nodes. */
function voterOf(
  nodes: readonly MetadataVoterCandidate[],
  voters: readonly number[],
): MetadataVoterCandidate {
  const worth = (node: MetadataVoterCandidate): number => {
    const isFit = !node.isGone && (node.isAlive || voters.includes(node.nodeId));
    return node.isFirst && isFit ? Number.POSITIVE_INFINITY : worthOf(node, voters);
  };
  return nodes.reduce((best, node) => (worth(node) > worth(best) ? node : best));
}

const LIVE_WORTH = 4;

/** Ranks current voters highest, then live nodes, drained ones, dead ones, and gone ones lowest. */
function worthOf(node: MetadataVoterCandidate, voters: readonly number[]): number {
  if (node.isGone) return 0;
  const isVoter = voters.includes(node.nodeId);
  if (!isVoter && !node.isAlive) return 1;
  if (node.isDrained) return isVoter && node.isAlive ? 3 : 2;
  return isVoter ? 5 : LIVE_WORTH;
}

function lowestId(nodes: readonly MetadataVoterCandidate[]): number {
  return Math.min(...nodes.map(({ nodeId }) => nodeId));
}

function oddUpTo(count: number): number {
  return count === 0 || count % 2 === 1 ? count : count - 1;
}

function ids(nodes: readonly MetadataVoterCandidate[]): number[] {
  return nodes.map(({ nodeId }) => nodeId).sort((left, right) => left - right);
}
