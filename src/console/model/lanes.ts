/** Where the strip draws steps: in turn in a few lanes, so that long ones hide no others. */
import type { Step } from "./step.ts";

export const LANES = 6;

interface Spot {
  readonly atMs: number;
  readonly lane: number;
  /** How far from a step still means it. */
  readonly reachMs: number;
}

/** The step that is drawn at a spot, or else the one whose time is closest. */
export function stepAt(steps: readonly Step[], { atMs, lane, reachMs }: Spot): Step | undefined {
  const inLane = closest(
    steps.filter((_, index) => index % LANES === lane),
    atMs,
  );
  const isHit = inLane !== undefined && distance(inLane, atMs) <= reachMs;
  return isHit ? inLane : closest(steps, atMs);
}

/** Of several, the last one: it is drawn over the others. */
function closest(steps: readonly Step[], atMs: number): Step | undefined {
  return steps.reduce<Step | undefined>((best, step) => {
    return best === undefined || distance(step, atMs) <= distance(best, atMs) ? step : best;
  }, undefined);
}

function distance({ startMs, endMs = Number.POSITIVE_INFINITY }: Step, atMs: number): number {
  return Math.max(0, startMs - atMs, atMs - endMs);
}
