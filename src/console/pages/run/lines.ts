/**
 * Builds the rows of the step table: recorded steps, current waits, and the steps expected from an
 * earlier run.
 */
import type { FailedAttempt, WaitingFor } from "#core/api-types/views";
import { countsAtStartOf } from "#core/fan-outs/fan-outs";
import { stepAsOf } from "../../model/moments.ts";
import { printTarget } from "../../model/read-steps.ts";
import { numberSteps, type Step } from "../../model/step.ts";
import { partsOf } from "../../model/step-parts.ts";

export interface StepLine {
  /**
   * The run whose journal contains the step. For the steps of an expanded call, this is the callee.
   */
  readonly runId: string;
  readonly depth: number;
  /** Identifies the row in URLs. */
  readonly id: string;
  readonly number?: number | undefined;
  readonly kind: string;
  readonly name: string;
  /** The step's state, which selects its icon. Undefined for a step that is only expected. */
  readonly state: string | undefined;
  readonly step: Step | undefined;
  readonly wait: WaitingFor | undefined;
  /** The attempts that failed at this step. */
  readonly attempts: readonly FailedAttempt[];
  /** For a step that is predicted from an earlier run of the handler, its duration in that run. */
  readonly usualMs: number | undefined;
  /** The number of repeated steps folded into this row, if there are several. */
  readonly repeats?: number;
  /** For a fan-out whose items are in the same journal, their rows. */
  readonly items?: readonly StepLine[];
  /** For an item, the id of its fan-out's row. */
  readonly fanOutId?: string;
}

interface Known {
  readonly runId: string;
  readonly depth?: number;
  readonly steps: readonly Step[];
  /** The index from which the steps of a very long journal are incomplete. */
  readonly gapAt?: number | null;
  readonly waits: readonly WaitingFor[];
  /** The steps expected next, taken from an earlier run of the same handler. */
  readonly next: readonly Step[];
  readonly attempts: readonly FailedAttempt[];
  /** Search text that a row's kind, name or result must contain. */
  readonly words: string;
  readonly onlyFailed: boolean;
}

const RESULT_CHARACTERS = 1_000;
const AWAKEABLE_END = 4;
const NONE: readonly FailedAttempt[] = [];

export function buildStepLines(known: Known): StepLine[] {
  const { steps, waits, next, attempts, words, onlyFailed, runId, depth = 0 } = known;
  const origin = { runId, depth };
  const idOf = (id: string) => (depth === 0 ? id : `${runId}.${id}`);
  const rowOf = rowFinderOf(steps);
  const attemptsAt = new Map<number, readonly FailedAttempt[]>();
  for (const attempt of attempts) {
    const rows = [attempt, ...(attempt.interrupted ?? [])].map((each) => rowOf(each.step_index));
    for (const row of new Set(rows)) attemptsAt.set(row, [...(attemptsAt.get(row) ?? []), attempt]);
  }
  const rowOfWait = (wait: WaitingFor) =>
    rowOf(wait.kind === "awakeable" ? wait.awakeable : wait.step_index);
  const waitsAt = Map.groupBy(waits, rowOfWait);
  const indexes = new Set(waits.length === 0 ? [] : steps.map(({ index }) => index));
  const numbers = numberSteps(steps, known.gapAt);
  const happened = steps.map((step): StepLine => {
    const failed = attemptsAt.get(step.index) ?? NONE;
    const own = waitsAt.get(step.index);
    return {
      runId,
      depth,
      id: idOf(String(step.index)),
      number: numbers.get(step),
      kind: step.kind,
      name: step.name,
      state: stateOf(step, failed.length),
      step,
      // An approval also waits for its timer, but only its answer can be given by hand.
      wait: own?.find(({ kind }) => kind !== "timer") ?? own?.[0],
      attempts: failed,
      usualMs: undefined,
    };
  });
  const awaited = waits
    .filter((wait) => wait.kind !== "retry" && !indexes.has(rowOfWait(wait)))
    .map((known): StepLine => {
      // The journal does not record when the wait for a signal began, so use the end of the last
      // step.
      const lastMs = steps.at(-1)?.endMs;
      const wait = {
        ...known,
        since: known.since ?? (lastMs ? new Date(lastMs).toISOString() : null),
      };
      const name = waitLabelOf(wait);
      const blank = { ...origin, step: undefined, attempts: [], usualMs: undefined };
      return { id: `awaits ${name}`, kind: "awaits", name, state: "waiting", wait, ...blank };
    });
  const expected = next.map(({ index, kind, name, startMs, endMs }): StepLine => {
    const usualMs = endMs === undefined ? undefined : endMs - startMs;
    const blank = { ...origin, state: undefined, step: undefined, wait: undefined, attempts: [] };
    return { id: `next-${index}`, kind, name, usualMs, ...blank };
  });
  const all = [...happened, ...awaited, ...expected];
  return words === "" && !onlyFailed ? all : all.filter((line) => matches(line, words, onlyFailed));
}

/** Returns a function that finds the index of the row with a journal index or an awakeable. */
function rowFinderOf(steps: readonly Step[]): (key: number | string | null) => number {
  const rows = new Map<number | string | null | undefined, number>();
  for (const { index, group } of steps) {
    for (const part of group?.parts ?? []) rows.set(part.index, index);
    if (group?.approval !== undefined) rows.set(group.approval.awakeable, index);
  }
  return (key) => rows.get(key) ?? (typeof key === "number" ? key : -1);
}

/** Returns the position of the row that a URL names, also by the index of one of its parts. */
export function findLine(lines: readonly StepLine[], id: string | null): number {
  if (id === null) return -1;
  const hasPart = (step: Step) => partsOf(step).some(({ index }) => String(index) === id);
  return lines.findIndex(
    (line) => line.id === id || (line.depth === 0 && line.step?.group && hasPart(line.step)),
  );
}

function matches(line: StepLine, words: string, onlyFailed: boolean): boolean {
  // A fan-out of the library succeeds even if items fail, and only its row leads to them.
  const mayHaveFailed = line.state === "failed" || (line.step && countsAtStartOf(line.step));
  if (onlyFailed && !mayHaveFailed && line.attempts.length === 0) return false;
  const result = line.step?.result?.text.slice(0, RESULT_CHARACTERS) ?? "";
  return `${line.kind} ${line.name} ${result}`.toLowerCase().includes(words.toLowerCase());
}

function stateOf(step: Step, failures: number): string {
  if (step.failure !== undefined) return "failed";
  if (step.endMs !== undefined) return "succeeded";
  if (failures > 0) return "failing";
  return step.works ? "running" : "waiting";
}

/** Returns the row as it was at `atMs`, if given. A step that began later has no state. */
export function stepLineAtTime(line: StepLine, atMs: number | undefined): StepLine {
  if (atMs === undefined || line.state === undefined) return line;
  const startMs = line.step?.startMs ?? Date.parse(line.wait?.since ?? "");
  if (startMs > atMs)
    return { ...line, state: undefined, step: undefined, wait: undefined, attempts: NONE };
  if (line.step === undefined) return line;
  const step = stepAsOf(line.step, atMs);
  const attempts = line.attempts.filter(({ at }) => Date.parse(at) <= atMs);
  return { ...line, step, attempts, state: stateOf(step, attempts.length) };
}

/**
 * Merges consecutive steps of the same kind, state and depth into one row if their names differ
 * only in numbers.
 */
export function mergeRepeatedSteps(lines: readonly StepLine[]): readonly StepLine[] {
  const folded: StepLine[] = [];
  for (const line of lines) {
    const last = folded.at(-1);
    const name = line.name.replaceAll(/\d+/g, "…");
    const isSame =
      last?.step !== undefined &&
      line.step !== undefined &&
      last.kind === line.kind &&
      line.kind !== "fan-out" &&
      last.state === line.state &&
      last.depth === line.depth &&
      last.name.replaceAll(/\d+/g, "…") === name;
    if (!isSame || last.step === undefined || line.step === undefined) {
      folded.push(line);
      continue;
    }
    // The permits and the stream of the first step say nothing about the others.
    const step = { ...last.step, endMs: line.step.endMs, group: undefined };
    folded[folded.length - 1] = { ...last, name, step, repeats: (last.repeats ?? 1) + 1 };
  }
  return folded;
}

/** Inserts the steps of each expanded call below the call's row. */
export function unfoldCalls(
  lines: readonly StepLine[],
  unfolded: ReadonlyMap<string, readonly StepLine[]>,
): readonly StepLine[] {
  if (unfolded.size === 0) return lines;
  // Expand each run only once, or two runs that wait for each other would recurse forever.
  const left = new Map(unfolded);
  const unfold = (line: StepLine): readonly StepLine[] => {
    const id = line.step?.calledId ?? "";
    const inner = left.get(id) ?? [];
    left.delete(id);
    return [line, ...inner.flatMap(unfold)];
  };
  return lines.flatMap(unfold);
}

/** Returns a short label for the thing that a run waits for. */
export function waitLabelOf(wait: WaitingFor): string {
  switch (wait.kind) {
    case "awakeable":
      // Show the end of the id, because the awakeable ids of a run begin alike.
      return `awakeable …${wait.awakeable.slice(-AWAKEABLE_END)}`;
    case "promise":
      return `promise ${wait.promise}`;
    case "signal":
      return `signal ${wait.signal}`;
    case "stream":
      return `stream ${wait.stream}`;
    case "call":
      return printTarget(wait.called);
    case "timer":
    case "run":
      return wait.name ?? (wait.kind === "run" ? "its own code" : "a timer");
    case "lock":
      return wait.holder === null ? "its key" : `its key, held by ${wait.holder.handler}`;
    case "limit":
      return wait.limit === null ? `the limit ${wait.path}` : `a slot of ${wait.path}`;
    case "group":
      return wait.mode === "batch" ? "its batch" : "its group";
    case "queue":
      return "its queue, which is paused";
    case "start":
      return "its time";
    case "resume":
      return "an operator who resumes it";
    default:
      return "free capacity";
  }
}
