/** Gives each fan-out one row of the step table. */
import type { TargetView } from "#core/api-types/views";
import { findParallelSteps, startsFanOut } from "#core/fan-outs/fan-outs";
import type { Step } from "../../model/step.ts";
import { findLine, type StepLine } from "./lines.ts";

/** A folded fan-out keeps the rows of this many items that have failed or are retried. */
const FAILED_ROWS_MAX = 5;

/**
 * Replaces the rows of each fan-out by one.
 * @param own the target of the run whose rows these are
 * @param areAll false if rows are missing, whose items could then not be counted
 */
export function foldFanOuts(
  lines: readonly StepLine[],
  own: TargetView | undefined,
  areAll: boolean,
): StepLine[] {
  const lineOf = new Map(lines.map((line) => [line.step, line]));
  const replaced = new Map<StepLine, StepLine[]>();
  const steps = areAll ? lines.flatMap(({ step }) => step ?? []) : [];
  for (const found of findParallelSteps(steps)) {
    const items = found.items.flatMap((step) => lineOf.get(step) ?? []);
    for (const item of items) replaced.set(item, []);
    const [first] = items;
    if (first === undefined) continue;
    const step = joinItems(found.name, found.items);
    const states = new Set(items.map(({ state }) => state));
    const state =
      ["failing", "running", "waiting", "failed"].find((it) => states.has(it)) ?? "succeeded";
    const { kind, name } = step;
    const id = `fan-out-${first.id}`;
    replaced.set(first, [
      { ...first, id, kind, name, state, step, items, wait: undefined, attempts: [] },
    ]);
  }
  return lines.flatMap((line) => {
    if (line.step === undefined || !startsFanOut(line.step, own)) return replaced.get(line) ?? line;
    return { ...line, kind: "fan-out", name: line.step.called?.service ?? "" };
  });
}

/** Does the same for the steps that an earlier run predicts. */
export function foldExpectedFanOuts(steps: readonly Step[]): readonly Step[] {
  const replaced = new Map<Step | undefined, Step[]>();
  for (const { name, items } of findParallelSteps(steps)) {
    for (const item of items) replaced.set(item, []);
    replaced.set(items[0], [joinItems(name, items)]);
  }
  return steps.flatMap((step) => {
    if (!startsFanOut(step, undefined)) return replaced.get(step) ?? step;
    return joinItems(step.called?.service ?? "", [step]);
  });
}

function joinItems(name: string, items: readonly Step[]): Step {
  const { index = 0, startMs = 0, works = false } = items[0] ?? {};
  const lastMs = items.reduce((last, { endMs = Infinity }) => Math.max(last, endMs), 0);
  return {
    index,
    kind: "fan-out",
    name,
    startMs,
    works,
    endMs: lastMs === Infinity ? undefined : lastMs,
    input: undefined,
    result: undefined,
    failure: undefined,
    calledId: undefined,
    wakeAtMs: undefined,
  };
}

/**
 * Inserts items below the row of their fan-out: all of them for the row `unfoldedId`, and otherwise
 * the first failed ones and the one that `chosenId` names.
 */
export function showItems(
  lines: readonly StepLine[],
  unfoldedId: string | null,
  chosenId: string | null,
): readonly StepLine[] {
  return lines.flatMap((line) => {
    const { items, id } = line;
    if (items === undefined) return line;
    const failed = items.filter(({ state }) => state === "failed" || state === "failing");
    const kept = new Set([...failed.slice(0, FAILED_ROWS_MAX), items[findLine(items, chosenId)]]);
    const shown = id === unfoldedId ? items : items.filter((item) => kept.has(item));
    return [line, ...shown.map((item) => ({ ...item, fanOutId: id }))];
  });
}
