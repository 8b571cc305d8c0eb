/**
 * Finds the step under the pointer in a run's overview strip, a miniature timeline. The strip
 * spreads steps round-robin over a few rows, so that long steps do not hide others.
 */
import type { Step } from "./step.ts";

export const OVERVIEW_STRIP_ROWS = 6;

interface Spot {
  readonly atMs: number;
  readonly row: number;
  /** The maximum distance from a step that still counts as a hit. */
  readonly reachMs: number;
}

/** Returns the step that is drawn at a point, or else the step that is closest in time. */
export function stepAtStripPoint(
  steps: readonly Step[],
  { atMs, row, reachMs }: Spot,
): Step | undefined {
  const inRow = closest(
    steps.filter((_, index) => index % OVERVIEW_STRIP_ROWS === row),
    atMs,
  );
  const isHit = inRow !== undefined && distance(inRow, atMs) <= reachMs;
  return isHit ? inRow : closest(steps, atMs);
}

/** Returns the step closest to `atMs`. The last step wins a tie, because it is drawn on top. */
function closest(steps: readonly Step[], atMs: number): Step | undefined {
  return steps.reduce<Step | undefined>((best, step) => {
    return best === undefined || distance(step, atMs) <= distance(best, atMs) ? step : best;
  }, undefined);
}

function distance({ startMs, endMs = Number.POSITIVE_INFINITY }: Step, atMs: number): number {
  return Math.max(0, startMs - atMs, atMs - endMs);
}
