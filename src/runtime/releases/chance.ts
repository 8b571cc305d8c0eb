/**
 * Computes the probability that a release's new deployment looks as bad as it does by chance,
 * although its code is as good as the old.
 */
import {
  isNewDeploymentCell,
  type ReleaseTally,
  readTallyCounter,
  sumTallyCounter,
  TALLY_CELL_COUNT,
  type TallyCounter,
} from "./tally.ts";

const SEARCH_STEPS = 60;
/**
 * Upper end of the search for the parameter that minimizes the Chernoff bound. It is scaled: the
 * search divides it by the largest deviation of a hash group from its expected count.
 */
const SLOPE_MAX = 200;

/**
 * Returns an upper bound for the probability that random assignment alone gives the new side at
 * least its observed `amount` per `base`, such as failures per call.
 *
 * If both sides are equally good, a key or invocation would have behaved the same on either side,
 * and it was assigned to the new side with the probability `share`. The test therefore needs no
 * model of failures. An outage raises the counts of both sides, and a busy key that always fails
 * counts as one draw, not as thousands.
 *
 * The result is the Chernoff bound for the sum of the new side's excesses over the common rate.
 * Each group of the tally counts as one draw.
 *
 * @param share the new side's share of the calls, strictly between 0 and 1
 */
export function pValueUpperBound(
  tally: ReleaseTally,
  amount: TallyCounter,
  base: TallyCounter,
  share: number,
): number {
  const both = (count: TallyCounter) =>
    sumTallyCounter(tally, true, count) + sumTallyCounter(tally, false, count);
  const rate = both(amount) / both(base);
  const excesses = Array.from(
    { length: TALLY_CELL_COUNT },
    (_, cell) => readTallyCounter(tally, cell, amount) - rate * readTallyCounter(tally, cell, base),
  );
  const observed = excesses.reduce(
    (sum, each, cell) => (isNewDeploymentCell(cell) ? sum + each : sum),
    0,
  );
  if (!(observed > 0)) return 1;
  const logBound = (slope: number) =>
    excesses.reduce((sum, each) => sum + logMean(slope * each, share), -slope * observed);
  const largest = Math.max(...excesses.map(Math.abs));
  return Math.exp(Math.min(0, minimumOf(logBound, SLOPE_MAX / largest)));
}

/** The logarithm of `1 - share + share * e^exponent`, without an overflow. */
function logMean(exponent: number, share: number): number {
  return exponent > 0
    ? exponent + Math.log(share + (1 - share) * Math.exp(-exponent))
    : Math.log(1 - share + share * Math.exp(exponent));
}

/** Returns the minimum of a convex function between 0 and `end`, by ternary search. */
function minimumOf(valueAt: (x: number) => number, end: number): number {
  let [low, high] = [0, end];
  for (let step = 0; step < SEARCH_STEPS; step++) {
    const third = (high - low) / 3;
    if (valueAt(low + third) < valueAt(high - third)) high -= third;
    else low += third;
  }
  return valueAt(low);
}
