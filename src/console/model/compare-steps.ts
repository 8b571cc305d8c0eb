/** Puts two runs beside each other, step by step. */
import type { Step } from "./step.ts";

/** The same step of both runs, or one that only one of them has. */
export interface StepPair {
  readonly left: Step | undefined;
  readonly right: Step | undefined;
  /** Whether what they took and gave is the same. */
  readonly isSame: boolean;
}

/** How far the other run is searched for a step that seems to be missing. */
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
    // The right run has the left step soon: the steps before it there are missing on the left.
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
  // Awakeables have an id of their own in each run.
  return `${kind} ${kind === "signal" && name.startsWith("sign_") ? "" : name}`;
}

function valuesOf({ input, result, failure }: Step): string {
  return JSON.stringify([input?.text, input?.byteCount, result?.text, result?.byteCount, failure]);
}

/** A text in three parts: the words in its middle differ from those of another. */
export function splitDifference(text: string, other: string): readonly [string, string, string] {
  const [own = [], others = []] = [text, other].map((each) => each.match(/[\p{L}\d]+|./gu) ?? []);
  let [from, to] = [0, own.length];
  while (from < to && own[from] === others[from]) from += 1;
  const shift = others.length - own.length;
  while (to > from && to + shift > from && own[to - 1] === others[to - 1 + shift]) to -= 1;
  return [own.slice(0, from).join(""), own.slice(from, to).join(""), own.slice(to).join("")];
}
