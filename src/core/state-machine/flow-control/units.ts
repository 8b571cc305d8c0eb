import type { CostAmounts } from "#core/model/index";

export function unitCountOf(units: CostAmounts, unit: string): number {
  for (const [name, count] of units) if (name === unit) return count;
  return 0;
}

/** Adds or subtracts units. Units that reach zero are left out. */
export function addUnits(units: CostAmounts, added: CostAmounts, sign: 1 | -1 = 1): CostAmounts {
  const sums = units.slice();
  for (const [unit, count] of added) {
    const at = sums.findIndex(([name]) => name === unit);
    sums[at < 0 ? sums.length : at] = [
      unit,
      clampUnitCount(unitCountOf(sums, unit) + sign * count),
    ];
  }
  return sums.filter(([, count]) => count > 0);
}

/** Clamps a count to the range that can be stored, whatever handlers report. */
export function clampUnitCount(count: number): number {
  return Math.max(0, Math.min(count, Number.MAX_SAFE_INTEGER));
}
