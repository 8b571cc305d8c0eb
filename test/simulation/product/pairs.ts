import { excludeEachOther, type Feature } from "./feature.ts";
import { FEATURES } from "./features/index.ts";
import { Plan } from "./plan.ts";

/** `seedsForAllPairs` chooses among so many seeds. */
const CANDIDATES = 3_000;
/** It has all features, and each of them shapes a call, which leaves only pairs within calls. */
const FULL_SEED = 2_500;
/** Each pair as a number, from the positions of its features in the table. */
const ALL = FEATURES.flatMap((_, row) => FEATURES.slice(0, row).map((_, at) => pairOf(row, at)));
/** The pairs that only count when they shape the same call. */
const OF_ONE_CALL = new Set(ALL.filter((pair) => canShareCall(...featuresOf(pair))));

/**
 * Counts how often plans combine each pair of features. Two features that can shape the same call
 * have to do so. For the others, it is enough that one run has both.
 */
export class Pairs {
  readonly #counts = new Map<number, number>();

  add(plan: Plan): void {
    for (const pair of pairsOf(plan)) this.#counts.set(pair, (this.#counts.get(pair) ?? 0) + 1);
  }

  /** The pairs that no plan has combined. */
  get missing(): readonly string[] {
    const missing = ALL.filter((pair) => !this.#counts.has(pair)).map(featuresOf);
    return missing.map(([one, other]) => `${one.name} + ${other.name}`);
  }

  /** A triangle with a row for each feature; the columns are in the order of the rows. */
  table(): string {
    const width = Math.max(...FEATURES.map(({ name }) => name.length));
    const rows = FEATURES.map(({ name }, row) => {
      const counts = FEATURES.slice(0, row).map((_, at) => this.#counts.get(pairOf(row, at)) ?? 0);
      return `${name.padStart(width)} ${counts.map((count) => ".123456789"[count] ?? "+").join("")}\\`;
    });
    const title = `${this.#counts.size} of ${ALL.length} pairs of features were combined`;
    return [`${title}, each in so many seeds (. none, + ten or more):`, ...rows].join("\n");
  }
}

/** Seeds that combine every pair, and together take little time. */
export function seedsForAllPairs(): readonly number[] {
  const candidates = Array.from({ length: CANDIDATES }, (_, at) => {
    const plan = new Plan(at + 1, FEATURES);
    return { seed: at + 1, pairs: [...pairsOf(plan)], cost: costOf(plan) };
  });
  const seeds = [FULL_SEED];
  const missing = new Set(ALL).difference(pairsOf(new Plan(FULL_SEED, FEATURES)));
  while (missing.size > 0) {
    for (const each of candidates) each.pairs = each.pairs.filter((pair) => missing.has(pair));
    const best = candidates.reduce((one, other) =>
      other.pairs.length / other.cost > one.pairs.length / one.cost ? other : one,
    );
    if (best.pairs.length === 0) {
      const names = [...missing].map((pair) => featuresOf(pair).map(({ name }) => name));
      throw new Error(`No seed up to ${CANDIDATES} combines ${names.join("; ")}`);
    }
    for (const pair of best.pairs) missing.delete(pair);
    seeds.push(best.seed);
  }
  return seeds;
}

/** A rough measure of processor time. Features are rare because they are costly. */
function costOf({ features }: Plan): number {
  return features.reduce((sum, { oneIn = 2, probe }) => sum + oneIn - 2 + Number(!!probe), 10);
}

function pairsOf({ features, jobs }: Plan): ReadonlySet<number> {
  const among = (has: (feature: Feature) => boolean): number[] => {
    const rows = FEATURES.flatMap((feature, row) => (has(feature) ? [row] : []));
    return rows.flatMap((row, count) => rows.slice(0, count).map((at) => pairOf(row, at)));
  };
  const isUsed = (feature: Feature): boolean =>
    features.includes(feature) &&
    (feature.shape === undefined || jobs.some((job) => job.features.has(feature.name)));
  return new Set([
    ...among(isUsed).filter((pair) => !OF_ONE_CALL.has(pair)),
    ...jobs.flatMap((job) => among(({ name }) => job.features.has(name))),
  ]);
}

function canShareCall(one: Feature, other: Feature): boolean {
  if (one.shape === undefined || other.shape === undefined) return false;
  const withBase = (feature: Feature) =>
    FEATURES.filter((each) => each === feature || each.name === feature.shape?.on);
  return withBase(one).every((left) =>
    withBase(other).every((right) => left === right || !excludeEachOther(left, right)),
  );
}

function pairOf(row: number, column: number): number {
  return row * FEATURES.length + column;
}

function featuresOf(pair: number): [Feature, Feature] {
  const { length } = FEATURES;
  return [FEATURES[Math.floor(pair / length)], FEATURES[pair % length]] as [Feature, Feature];
}
