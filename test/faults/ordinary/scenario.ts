/** What a scenario is, and what it says about a server. */
import type { Target } from "#fixtures/node-process";
import type { Stage } from "./stage.ts";

/** Something ordinary that a server has to live with. */
export interface Scenario {
  /** What is expected, as a sentence without a full stop. */
  readonly says: string;
  /** The original can be asked to do the same. */
  readonly isComparable: boolean;
  /** Its short form runs with every change; it takes a few seconds and little memory. */
  readonly isQuick: boolean;
  run(stage: Stage): Promise<void>;
}

/** One thing that had to hold. */
export interface Check {
  readonly what: string;
  readonly isHeld: boolean;
  /** What was seen instead. */
  readonly detail: string;
}

/** One thing that was measured. */
export interface Reading {
  readonly what: string;
  readonly value: number;
  readonly unit: string;
}

/** What came of a scenario with one server. */
export interface Outcome {
  readonly name: string;
  readonly target: Target;
  readonly checks: readonly Check[];
  readonly readings: readonly Reading[];
}
