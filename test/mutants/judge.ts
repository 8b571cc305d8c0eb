// Decides whether the tests find a defect. A failure counts only if the defect has caused it.
import { kindOf } from "./test-order.ts";
import type { Failure, Outcome } from "./test-run.ts";

/** Runs the files in order until one fails, with the defect of that index or with `NO_DEFECT`. */
export type Run = (files: readonly string[], planted: number, deadline: number) => Promise<Outcome>;

export interface Verdict {
  readonly foundBy: Failure | undefined;
  readonly isReached: boolean;
  readonly untried: readonly string[];
}

export const NO_DEFECT = -1;

export class Judge {
  /** These test files have failed without a defect, each for the given reason. */
  readonly broken = new Map<string, string>();
  readonly #sound = new Set<string>();
  readonly #run: Run;
  readonly #now: () => number;

  constructor(run: Run, now: () => number) {
    this.#run = run;
    this.#now = now;
  }

  /** Runs the files until one finds the defect. With `NO_DEFECT` it checks and measures them. */
  async try(planted: number, files: readonly string[], deadline: number): Promise<Verdict> {
    let left = files.filter((file) => !this.broken.has(file));
    let isReached = false;
    while (left.length > 0) {
      const batch = nextBatch(left);
      const outcome = await this.#run(batch, planted, deadline);
      const { passed, failure } = outcome;
      isReached ||= outcome.isReached;
      if (!outcome.isReached && failure === undefined) {
        for (const file of passed) this.#sound.add(file);
      }
      if (failure !== undefined && (await this.#isCausedBy(planted, failure, outcome))) {
        return { foundBy: failure, isReached, untried: [] };
      }
      if (failure === undefined && passed.length === 0) throw new Error(`${batch[0]} did not run`);
      left = left.filter((file) => file !== failure?.file && !passed.includes(file));
      if (this.#now() > deadline) break;
    }
    const untried = files.filter((file) => left.includes(file) || this.broken.has(file));
    return { foundBy: undefined, isReached, untried };
  }

  async #isCausedBy(planted: number, failure: Failure, outcome: Outcome): Promise<boolean> {
    const { file, isAssertion } = failure;
    // A unit test has no clock or I/O, so only an earlier file in its process can disturb it.
    const isCertain = isAssertion && kindOf(file) === "unit" && outcome.passed.length === 0;
    // An integration test depends on the machine's load, so it must pass between two failures.
    if (!this.#sound.has(file) || !outcome.isReached || kindOf(file) === "integration") {
      const control = await this.#run([file], NO_DEFECT, Infinity);
      if (control.failure !== undefined) {
        this.broken.set(file, control.failure.reason);
        return false;
      }
      this.#sound.add(file);
    }
    if (planted === NO_DEFECT) return false;
    if (isCertain && outcome.isReached) return true;
    const again = await this.#run([file], planted, Infinity);
    if (!again.isReached || again.failure === undefined) return false;
    // A failure from before the defect ran is no evidence, so this one is the first.
    return outcome.isReached || this.#isCausedBy(planted, again.failure, again);
  }
}

/** Files of one kind share a process. Integration tests run singly, so no deadline cuts one off. */
function nextBatch(files: readonly string[]): readonly string[] {
  const kind = kindOf(files[0] ?? "");
  const end = kind === "integration" ? 1 : files.findIndex((file) => kindOf(file) !== kind);
  return end < 0 ? files : files.slice(0, end);
}
