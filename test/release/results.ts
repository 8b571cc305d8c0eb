/** Keeps every finished run of a row, and derives the row's result from them. */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { z } from "zod";
import { UsageError } from "#fixtures/usage-error";
import { OUTCOMES } from "./outcome.ts";

const runSchema = z.object({
  row: z.string(),
  revision: z.string(),
  outcome: z.enum(OUTCOMES),
  detail: z.string(),
  seconds: z.number(),
  log: z.string(),
});

export type Run = z.output<typeof runSchema>;
export type Result = "green" | "flaky" | "red" | "skipped" | "not run";

export class Results {
  readonly #file: string;
  readonly #revisions: readonly string[];
  readonly #runs: Run[];

  /** @param revisions those whose runs count, with the newest first */
  constructor(file: string, revisions: readonly string[]) {
    this.#file = file;
    this.#revisions = revisions;
    this.#runs = existsSync(file) ? readRuns(file) : [];
  }

  add(run: Run): void {
    this.#runs.push(run);
    writeFileSync(`${this.#file}.new`, JSON.stringify(this.#runs, undefined, 2), { flush: true });
    renameSync(`${this.#file}.new`, this.#file);
  }

  /** Returns the runs of a row on the newest revision that has any. */
  runsOf(row: string): Run[] {
    const runs = this.#runs.filter((run) => run.row === row);
    const newest = this.#revisions.find((each) => runs.some(({ revision }) => revision === each));
    return runs.filter(({ revision }) => revision === newest);
  }

  /** A failure stays with its revision, so repeating a row until it passes never makes it green. */
  resultOf(row: string): Result {
    const outcomes = this.runsOf(row).map(({ outcome }) => outcome);
    if (outcomes.length === 0) return "not run";
    if (outcomes.includes("failed")) return outcomes.includes("passed") ? "flaky" : "red";
    return outcomes.includes("passed") ? "green" : "skipped";
  }

  /** Returns whether a row is not green, and the newest revision has not failed it yet. */
  needsRun(row: string): boolean {
    return this.resultOf(row) !== "green" && this.#failuresOf(row) === 0;
  }

  needsSecondTry(row: string): boolean {
    return this.resultOf(row) === "red" && this.#failuresOf(row) === 1;
  }

  #failuresOf(row: string): number {
    const runs = this.runsOf(row).filter(({ revision }) => revision === this.#revisions[0]);
    return runs.filter(({ outcome }) => outcome === "failed").length;
  }
}

function readRuns(file: string): Run[] {
  try {
    return z.array(runSchema).parse(JSON.parse(readFileSync(file, "utf8")));
  } catch (error) {
    const cause = error instanceof z.ZodError ? z.prettifyError(error) : String(error);
    throw new UsageError(`Cannot read ${file}. Correct it, or delete it to start over.\n${cause}`);
  }
}
