/** The number of decimal digits that suffices for any 32-bit float. */
const DIGITS_MAX = 9;

/**
 * Returns the number with the fewest digits that rounds to the same 32-bit float. Otherwise the
 * float 0.1 would print as 0.10000000149011612.
 */
export function shortestFloat(value: number): number {
  for (let digits = 1; digits < DIGITS_MAX; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return short;
  }
  return Number(value.toPrecision(DIGITS_MAX));
}
