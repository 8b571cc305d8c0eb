import type { Unfitness, Vitals } from "#transport";

/** A node whose fitness is compared with that of the others. */
export interface JudgedNode {
  readonly nodeId: number;
  /** The nodes of a machine share its disk, link and clock, so they count as one witness. */
  readonly machine: string;
  readonly isAlive: boolean;
  /**
   * They are missing if the node is down or runs a version before 0.6.0. The `wallMs` of all nodes
   * refer to the same instant.
   */
  readonly vitals: Vitals | undefined;
}

/** A fault, or `probation` for a node that has had one and is well now. */
export type Verdict = Unfitness | "probation";

/** A write that is unfinished for this long counts as hung. */
export const STALL_MS_MIN = 4_000;
/** A disk whose typical write takes this long counts as slow. */
export const SYNC_MS_MIN = 200;
/** A link counts as bad with this many late seconds, of the last `LINK_WINDOW_SECONDS`. */
const LATE_SECONDS_MIN = 6;
export const LINK_WINDOW_SECONDS = 20;
/** A clock that differs from another by this much contradicts it. */
export const CLOCK_DIFFERENCE_MS_MIN = 60_000;
/** A node's disk is much worse than another's if its figure is this many times as high. */
const DISK_FACTOR = 4;
/** The same for links. It is higher, since packet loss is random and the counts are small. */
const LINK_FACTOR = 8;

/**
 * Returns the figure of each witness if they make a majority, else `undefined`. A witness is
 * another machine for whose nodes `figureOf` returns a number, which says that they do much better.
 */
type FindWitnesses = (figureOf: (other: Vitals) => number | undefined) => number[] | undefined;

/** Returns a node's fault of one kind, if it has one that a majority does not share. */
type Rule = (own: Vitals, witnesses: FindWitnesses) => Verdict | undefined;

/** The rules, from the gravest fault to the mildest. */
const RULES: readonly Rule[] = [
  relativeRule("disk-hung", { floor: STALL_MS_MIN, factor: DISK_FACTOR }, (each) => each.stallMs),
  clockRule,
  deploymentRule,
  relativeRule("disk-slow", { floor: SYNC_MS_MIN, factor: DISK_FACTOR }, (each) => each.syncMs),
  relativeRule("link", { floor: LATE_SECONDS_MIN, factor: LINK_FACTOR }, (it) => it.lateSeconds),
  (own) => (own.isOnProbation ? "probation" : undefined),
];

/**
 * Decides which nodes may not lead, and why. Nodes that may lead are not in the result.
 *
 * A node is unfit only if it is beyond an absolute floor, and a majority of all machines does much
 * better. So a fault that most nodes share makes none unfit. A rule that would leave no node to
 * lead is skipped: the nodes with the mildest fault then lead, and leaders do not circle.
 */
export function judgeFitness(nodes: readonly JudgedNode[]): ReadonlyMap<number, Verdict> {
  const machines = Map.groupBy(nodes, ({ machine }) => machine);
  const verdicts = new Map<number, Verdict>();
  let able = nodes.filter(({ isAlive, vitals }) => isAlive && vitals?.declines !== true);
  for (const rule of RULES) {
    const found = new Map<number, Verdict>();
    for (const { nodeId, machine, vitals } of nodes) {
      if (vitals === undefined || verdicts.has(nodeId)) continue;
      const verdict = rule(vitals, (figureOf) => findWitnesses(machines, machine, figureOf));
      if (verdict !== undefined) found.set(nodeId, verdict);
    }
    const left = able.filter(({ nodeId }) => !found.has(nodeId));
    if (left.length === 0) continue;
    able = left;
    for (const [nodeId, verdict] of found) verdicts.set(nodeId, verdict);
  }
  return verdicts;
}

function findWitnesses(
  machines: ReadonlyMap<string, readonly JudgedNode[]>,
  ownMachine: string,
  figureOf: (other: Vitals) => number | undefined,
): number[] | undefined {
  const witnesses: number[] = [];
  for (const [machine, nodes] of machines) {
    if (machine === ownMachine) continue;
    const figures = nodes.flatMap(({ vitals }) => (vitals === undefined ? [] : [figureOf(vitals)]));
    const areBetter = figures.length > 0 && figures.every((figure) => figure !== undefined);
    if (areBetter) witnesses.push(Math.max(...figures));
  }
  return witnesses.length > machines.size / 2 ? witnesses : undefined;
}

/** Returns the rule for a figure of which less is better. An unknown figure proves nothing. */
function relativeRule(
  cause: Unfitness["cause"],
  { floor, factor }: { readonly floor: number; readonly factor: number },
  figureOf: (vitals: Vitals) => number | undefined,
): Rule {
  return (own, witnesses) => {
    const figure = figureOf(own);
    if (figure === undefined || figure < floor) return undefined;
    const better = witnesses((other) => {
      const theirs = figureOf(other);
      return theirs !== undefined && theirs * factor <= figure ? theirs : undefined;
    });
    return better && { cause, figure, othersFigure: Math.max(...better), isRecovering: false };
  };
}

/** A clock is wrong if a majority is far from it, all in the same direction. */
function clockRule(own: Vitals, witnesses: FindWitnesses): Verdict | undefined {
  for (const sign of [1, -1]) {
    const differences = witnesses((other) => {
      const differenceMs = sign * (own.wallMs - other.wallMs);
      return differenceMs >= CLOCK_DIFFERENCE_MS_MIN ? differenceMs : undefined;
    });
    if (differences === undefined) continue;
    const figure = Math.min(...differences);
    return { cause: "clock", figure, othersFigure: 0, isRecovering: false };
  }
  return undefined;
}

function deploymentRule(own: Vitals, witnesses: FindWitnesses): Verdict | undefined {
  const deployment = own.unreachable.find((id) =>
    witnesses((other) => (other.reached.includes(id) ? 0 : undefined)),
  );
  if (deployment === undefined) return undefined;
  return { cause: "deployment", figure: 0, othersFigure: 0, deployment, isRecovering: false };
}
