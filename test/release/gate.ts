/** Runs rows in a clean checkout, and stores the outcome of each as soon as it has ended. */
import { mkdirSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { print } from "../faults/command.ts";
import { Checkout } from "./checkout.ts";
import { judgeRun } from "./outcome.ts";
import type { Lane, Row } from "./plan.ts";
import type { Results } from "./results.ts";
import { abbreviate, formatSeconds } from "./table.ts";

export const GATE_FOLDER = join(".build", "release");
/** Rows that only compute give way to those with real timeouts. */
const COMPUTE_NICENESS = 10;
const PROGRESS_MS = 300_000;

export class Gate {
  readonly #revision: string;
  readonly #results: Results;
  readonly #stopped: AbortSignal;
  readonly #checkout: Checkout;
  #hasFailure = false;

  constructor(revision: string, results: Results, stopped: AbortSignal) {
    this.#revision = revision;
    this.#results = results;
    this.#stopped = stopped;
    this.#checkout = new Checkout(revision, stopped);
  }

  /**
   * Runs the rows that are due, and then gives each red one of the chosen its second try.
   * Resolves with false if the checkout cannot be set up.
   */
  async run(due: readonly Row[], chosen: readonly Row[]): Promise<boolean> {
    const isSetUp = await this.#setUp();
    if (isSetUp) {
      const inLane = (lane: Lane) => due.filter((row) => row.lane === lane).values();
      // The queues share one iterator, so each row runs in the first that is free.
      const computing = inLane("compute");
      const spareCores = Array.from({ length: availableParallelism() - 1 });
      await Promise.all([
        this.#runInTurn(inLane("real-time")).then(() => this.#runInTurn(computing)),
        ...spareCores.map(() => this.#runInTurn(computing)),
      ]);
      await this.#runInTurn(inLane("alone"));
      await this.#runInTurn(chosen.filter(({ name }) => this.#results.needsSecondTry(name)));
    }
    if (this.#hasFailure) print(`The files of the failed runs stay in ${this.#checkout.folder}`);
    else this.#checkout.remove();
    return isSetUp;
  }

  async #setUp(): Promise<boolean> {
    print(`Setting up ${abbreviate(this.#revision)} in ${this.#checkout.folder}`);
    const log = this.#newLog("setup");
    const failure = await this.#checkout.make(["setup"], log);
    if (failure !== undefined && !this.#stopped.aborted)
      print(`make setup has failed, so nothing can run: ${failure} (${log})`);
    return failure === undefined;
  }

  async #runInTurn(rows: Iterable<Row>): Promise<void> {
    for (const row of rows) if (!this.#stopped.aborted) await this.#runRow(row);
  }

  async #runRow({ name, target, variables, lane }: Row): Promise<void> {
    const log = this.#newLog(name);
    const startMs = performance.now();
    const elapsed = () => Math.round((performance.now() - startMs) / 1_000);
    print(`${name}: ${this.#results.needsSecondTry(name) ? "tries again" : "starts"} (${log})`);
    const report = () => print(`${name}: still runs after ${formatSeconds(elapsed())}`);
    const progress = setInterval(report, PROGRESS_MS);
    const niceness = lane === "compute" ? COMPUTE_NICENESS : 0;
    const failure = await this.#checkout.make([target, ...variables], log, niceness);
    clearInterval(progress);
    // An interrupted row proves nothing, and starts over when the gate resumes.
    if (this.#stopped.aborted) return;
    const { outcome, detail } = judgeRun(failure, readFileSync(log, "utf8"));
    const seconds = elapsed();
    this.#results.add({ row: name, revision: this.#revision, outcome, detail, seconds, log });
    this.#hasFailure ||= outcome === "failed";
    print(`${name}: ${outcome} after ${formatSeconds(seconds)}, ${detail}`);
  }

  #newLog(name: string): string {
    const folder = join(GATE_FOLDER, abbreviate(this.#revision));
    mkdirSync(folder, { recursive: true });
    return join(folder, `${name.replaceAll("/", "-")}.${Date.now()}.log`);
  }
}
