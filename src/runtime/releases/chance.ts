/** How likely it is that equally good code looks as bad as the new side does. */
import { CELL_COUNT, type Count, isNewCell, read, type Tally, totalOf } from "./tally.ts";

const SEARCH_STEPS = 60;
/** The slope that is tried last, in units of the largest excess. */
const SLOPE_MAX = 200;

/**
 * An upper bound for the chance that the draw alone gives the new side as much of `amount` per
 * `base` as it has.
 *
 * If both sides are equally good, then whatever a key or invocation does, it would have done on
 * the other side as well, and it came to the new one with the probability `share`. So this needs no
 * model of failures. An outage raises both sides, and a busy key that always fails weighs as one
 * draw, not as thousands. It is Chernoff's bound for the sum of the new side's excesses over the
 * common rate, with each group as one draw.
 *
 * @param share between 0 and 1, without these
 */
export function chanceOf(tally: Tally, amount: Count, base: Count, share: number): number {
  const both = (count: Count) => totalOf(tally, true, count) + totalOf(tally, false, count);
  const rate = both(amount) / both(base);
  const excesses = Array.from(
    { length: CELL_COUNT },
    (_, cell) => read(tally, cell, amount) - rate * read(tally, cell, base),
  );
  const observed = excesses.reduce((sum, each, cell) => (isNewCell(cell) ? sum + each : sum), 0);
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

/** Of a convex function, between 0 and `end`. */
function minimumOf(valueAt: (x: number) => number, end: number): number {
  let [low, high] = [0, end];
  for (let step = 0; step < SEARCH_STEPS; step++) {
    const third = (high - low) / 3;
    if (valueAt(low + third) < valueAt(high - third)) high -= third;
    else low += third;
  }
  return valueAt(low);
}
