/** Aligns the steps of two runs for a side-by-side comparison. */
import type { Step } from "./step.ts";

/** A row of the comparison: a step that both runs have, or a step of only one run. */
export interface StepPair {
  readonly left: Step | undefined;
  readonly right: Step | undefined;
  /** Whether both steps have the same input and result. */
  readonly isSame: boolean;
}

/** The number of steps to look ahead in the other run for a matching step. */
const AHEAD = 50;

export function compareSteps(left: readonly Step[], right: readonly Step[]): readonly StepPair[] {
  const pairs: StepPair[] = [];
  let [i, j] = [0, 0];
  while (i < left.length || j < right.length) {
    const [one, other] = [left[i], right[j]];
    if (one !== undefined && other !== undefined && nameOf(one) === nameOf(other)) {
      pairs.push({ left: one, right: other, isSame: valuesOf(one) === valuesOf(other) });
      i += 1;
      j += 1;
      continue;
    }
    const inRight = distanceTo(one, right, j);
    const inLeft = distanceTo(other, left, i);
    // The two steps differ, so one gets a row to itself. Choose the right one if the left run has
    // ended, or if the left step recurs on the right sooner than the reverse.
    if (other !== undefined && (one === undefined || inRight < inLeft)) {
      pairs.push({ left: undefined, right: other, isSame: false });
      j += 1;
    } else {
      pairs.push({ left: one, right: undefined, isSame: false });
      i += 1;
    }
  }
  return pairs;
}

function distanceTo(step: Step | undefined, steps: readonly Step[], from: number): number {
  if (step === undefined) return Number.POSITIVE_INFINITY;
  const name = nameOf(step);
  const found = steps.slice(from, from + AHEAD).findIndex((each) => nameOf(each) === name);
  return found < 0 ? Number.POSITIVE_INFINITY : found;
}

function nameOf({ kind, name }: Step): string {
  // The id of an awakeable differs in each run, so ignore it.
  return `${kind} ${kind === "signal" && name.startsWith("sign_") ? "" : name}`;
}

function valuesOf({ input, result, failure }: Step): string {
  return JSON.stringify([input?.text, input?.byteCount, result?.text, result?.byteCount, failure]);
}

/**
 * Splits `text` at word boundaries into three parts: the prefix that it shares with `other`, the
 * part that differs, and the shared suffix.
 */
export function splitAroundDifference(
  text: string,
  other: string,
): readonly [string, string, string] {
  const [own = [], others = []] = [text, other].map((each) => each.match(/[\p{L}\d]+|./gu) ?? []);
  let [from, to] = [0, own.length];
  while (from < to && own[from] === others[from]) from += 1;
  const shift = others.length - own.length;
  while (to > from && to + shift > from && own[to - 1] === others[to - 1 + shift]) to -= 1;
  return [own.slice(0, from).join(""), own.slice(from, to).join(""), own.slice(to).join("")];
}
