/** Keeps every finished run of a row, and derives the row's result from them. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { z } from "zod";
import { UsageError } from "#fixtures/usage-error";
import { OUTCOMES } from "./outcome.ts";

const runSchema = z.object({
  row: z.string(),
  revision: z.string(),
  outcome: z.enum([...OUTCOMES, "requested"]),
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
    mkdirSync(dirname(this.#file), { recursive: true });
    writeFileSync(`${this.#file}.new`, JSON.stringify(this.#runs, undefined, 2), { flush: true });
    renameSync(`${this.#file}.new`, this.#file);
  }

  /** Notes that a row has to run again, so that no older revision counts after a stop. */
  request(row: string): void {
    const [revision = ""] = this.#revisions;
    this.add({ row, revision, outcome: "requested", detail: "", seconds: 0, log: "" });
  }

  /**
   * Returns the runs of a row on the newest revision that has any. A later run on a revision that
   * does not count, as after a rebase, voids all but those on HEAD: they could hide its failure.
   */
  runsOf(row: string): Run[] {
    const runs = this.#runs.filter((run) => run.row === row);
    const revisions = runs.map(({ revision }) => revision);
    const newest = this.#revisions.find((each) => revisions.includes(each));
    if (newest === undefined) return [];
    const later = revisions.slice(revisions.indexOf(newest));
    const isVoid = later.some((each) => !this.#revisions.includes(each));
    if (isVoid && newest !== this.#revisions[0]) return [];
    return runs.filter(({ revision, outcome }) => revision === newest && outcome !== "requested");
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
