/**
 * Reads the file in which the workers note each start and end of a step, and judges the repeats.
 * Neither side uses Stet or its code for this, and a line survives the kill of its writer.
 */
import { openSync, readSync } from "node:fs";

/** The handlers ask for this delay after each refusal, and for this many attempts of a job. */
const RETRY_DELAY_MS = 15_000;
export const PAYMENT_ATTEMPTS = 3;
/** A crash may keep a refusal from the log for this long, on busy cores. */
const RECORDED_AFTER_MS = 5_000;

/** One run of a step. Times are those of `Date.now()`. */
export interface StepRun {
  readonly call: string;
  readonly step: string;
  /** The run went through these two processes. */
  readonly worker: string;
  readonly node: string;
  readonly startMs: number;
  /** `refused` is a failure that the workload has asked for. A run that was cut off has no end. */
  end?: {
    readonly kind: "done" | "refused" | "failed";
    readonly atMs: number;
    readonly note?: string;
  };
}

/** The kill of a node or worker, or a freeze. `upMs` is the start of its next process. */
export interface Crash {
  readonly process: string;
  readonly downMs: number;
  upMs: number;
  /** A freeze does not excuse the runs that have started before this time. */
  readonly sparesBeforeMs?: number;
}

/** A step has started again after `run`, and the workload has not asked for that. */
export interface Repeat {
  readonly run: StepRun;
  readonly next: StepRun;
  readonly isAfterCrash: boolean;
}

type Line = { readonly run: string; readonly atMs: number } & (
  | { kind: "start"; call: string; step: string; worker: string; via?: string }
  | NonNullable<StepRun["end"]>
);

export class Ledger {
  readonly crashes: Crash[] = [];
  /** The time of the latest line. */
  lastMs = 0;
  readonly #file: number;
  readonly #nodeOf: (url: string | undefined) => string;
  readonly #open = new Map<string, StepRun>();
  readonly #calls = new Map<string, StepRun[]>();
  readonly #buffer = Buffer.alloc(64 * 1024);
  #unfinishedLine = "";

  /** @param nodeOf names the node that has sent this ingress URL with an attempt */
  constructor(path: string, nodeOf: (url: string | undefined) => string) {
    this.#file = openSync(path, "a+");
    this.#nodeOf = nodeOf;
  }

  /** Returns the runs of a call's steps, in the order of their starts. */
  runsOf(call: string): readonly StepRun[] {
    this.#read();
    return this.#calls.get(call) ?? [];
  }

  /** Returns the runs that have not ended, and whose worker still lives. */
  running(): readonly StepRun[] {
    this.#read();
    const hasDied = ({ worker, startMs }: StepRun): boolean =>
      this.crashes.some(({ process, upMs }) => process === worker && startMs < upMs);
    return [...this.#open.values()].filter((run) => !hasDied(run));
  }

  /** Returns the runs that have started since that time. */
  since(ms: number): readonly StepRun[] {
    this.#read();
    return [...this.#calls.values()].flat().filter(({ startMs }) => startMs >= ms);
  }

  repeatsSince(ms: number): readonly Repeat[] {
    this.#read();
    const repeats = [...this.#calls.values()].flatMap((runs) => findRepeats(runs, this.crashes));
    return repeats.filter(({ next }) => next.startMs >= ms);
  }

  /** Describes the retries since that time that came too early or too often. */
  wrongRetriesSince(ms: number): readonly string[] {
    return this.#callsSince(ms).flatMap((runs) => findWrongRetries(runs, this.crashes));
  }

  /** Returns the long steps that ran once, and after which another node has continued the call. */
  carriedSince(ms: number): readonly StepRun[] {
    return this.#callsSince(ms).flatMap((runs) => {
      const [work, ...again] = runs.filter(({ step }) => step === "work");
      const next = runs.find(({ step }) => step === "report");
      return work && again.length === 0 && next && next.node !== work.node ? [work] : [];
    });
  }

  #callsSince(ms: number): readonly (readonly StepRun[])[] {
    this.#read();
    return [...this.#calls.values()].filter((runs) => runs.some(({ startMs }) => startMs >= ms));
  }

  #read(): void {
    for (let bytes = 1; bytes > 0;) {
      // A descriptor keeps its position, so this reads only what is new.
      bytes = readSync(this.#file, this.#buffer);
      const lines = (this.#unfinishedLine + this.#buffer.toString("latin1", 0, bytes)).split("\n");
      this.#unfinishedLine = lines.pop() ?? "";
      for (const line of lines) this.#add(JSON.parse(line) as Line);
    }
  }

  #add(line: Line): void {
    this.lastMs = line.atMs;
    if (line.kind === "start") {
      const { call, step, worker, via, atMs } = line;
      const run = { call, step, worker, node: this.#nodeOf(via), startMs: atMs };
      this.#open.set(line.run, run);
      this.#calls.set(call, [...(this.#calls.get(call) ?? []), run]);
      return;
    }
    (this.#open.get(line.run) as StepRun).end = line;
    this.#open.delete(line.run);
  }
}

/**
 * Finds the repeats among the runs of one call, whose steps follow one another. A crash excuses a
 * repeat only if the earlier run went through the very process that died, and had not been recorded
 * yet. The start of the call's next step proves that it was recorded.
 */
export function findRepeats(runs: readonly StepRun[], crashes: readonly Crash[]): Repeat[] {
  const steps = [...new Set(runs.map(({ step }) => step))];
  return runs.flatMap((next, index) => {
    const before = runs.slice(0, index);
    const run = before.findLast(({ step }) => step === next.step);
    if (run === undefined || run.end?.kind === "refused") return [];
    const wasRecorded = before.some(({ step }) => steps.indexOf(step) > steps.indexOf(run.step));
    const hasCrashed = crashes.some((crash) => hasHit(crash, run) && next.startMs >= crash.downMs);
    return [{ run, next, isAfterCrash: hasCrashed && !wasRecorded }];
  });
}

/** Judges the retries of one call. A refusal that a crash may have lost does not count. */
export function findWrongRetries(runs: readonly StepRun[], crashes: readonly Crash[]): string[] {
  const refusals = runs.flatMap((run, index) => {
    if (run.end?.kind !== "refused") return [];
    const { atMs } = run.end;
    if (crashes.some((it) => hasHit(it, run) && it.downMs < atMs + RECORDED_AFTER_MS)) return [];
    const next = runs.slice(index + 1).find(({ step }) => step === run.step);
    return [{ ...run, waitedMs: (next?.startMs ?? Number.POSITIVE_INFINITY) - atMs }];
  });
  const early = refusals
    .filter(({ waitedMs }) => waitedMs < RETRY_DELAY_MS)
    .map(({ call, step, waitedMs }) => `${call}: "${step}" was retried after ${waitedMs} ms`);
  const { length } = refusals.filter(({ step }) => step === "pay" || step === "read");
  return length > PAYMENT_ATTEMPTS ? [`${runs[0]?.call}: ${length} attempts`, ...early] : early;
}

function hasHit({ process, upMs, sparesBeforeMs = 0 }: Crash, run: StepRun): boolean {
  const { worker, node, startMs } = run;
  return [worker, node].includes(process) && startMs < upMs && startMs >= sparesBeforeMs;
}
