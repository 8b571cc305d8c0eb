/** Prints a run as plain text, for emails, bug reports and terminals. */
import type { FailedAttempt, InvocationView } from "#core/api-types/views";
import { groupAttempts } from "./attempts.ts";
import { formatDuration, oneLine } from "./format.ts";
import { printTarget } from "./read-steps.ts";
import { numberSteps, type Step, shownValueOf } from "./step.ts";

const NAME_MAX = 48;
const VALUE_MAX = 120;

interface KnownSteps {
  readonly steps: readonly Step[];
  readonly attempts: readonly FailedAttempt[];
  /** The journal index of the next page of steps, or null if there are no more. */
  readonly next: number | null;
}

export function printRun(run: InvocationView, { steps, attempts, next }: KnownSteps): string {
  const numbers = numberSteps(steps);
  const rows = steps
    .filter(({ index }) => next === null || index < next)
    .map((step) => [`${numbers.get(step) ?? ""}`, ...rowOf(step, Date.parse(run.created_at))]);
  const all = [["", "step", "after", "took", "result"], ...rows];
  const widths = [0, 1, 2, 3].map((column) => {
    return Math.max(...all.map((cells) => cells[column]?.length ?? 0));
  });
  const table = all.map((cells) => {
    const [index = "", name = "", after = "", took = "", result = ""] = cells;
    const [first = 0, second = 0, third = 0, fourth = 0] = widths;
    const times = `${after.padStart(third)}  ${took.padStart(fourth)}`;
    return `${index.padStart(first)}  ${name.padEnd(second)}  ${times}  ${result}`.trimEnd();
  });
  const failures = groupAttempts(attempts).map(({ message, count }) => {
    return `failed ${count === 1 ? "once" : `${count} times`}: ${oneLine(message)}`;
  });
  return [
    `${oneLine(printTarget(run))}${run.scope ? ` in ${run.scope}` : ""}  ${run.id}`,
    oneLine(run.sentence.map(({ text }) => text).join("")),
    `accepted ${run.created_at}${run.ended_at === null ? "" : `, ended ${run.ended_at}`}`,
    ...(run.called_by === null ? [] : [`called by ${oneLine(printTarget(run.called_by))}`]),
    ...failures,
    "",
    ...(steps.length === 0 ? ["No steps are kept."] : table),
    ...(next === null ? [] : ["The journal has more entries."]),
    "",
  ].join("\n");
}

function rowOf(step: Step, sinceMs: number): readonly string[] {
  const { kind, name, startMs, endMs, failure } = step;
  const value = failure ?? shownValueOf(step)?.text ?? "";
  return [
    oneLine(`${kind} ${name}`.trim(), NAME_MAX),
    formatDuration(startMs - sinceMs),
    endMs === undefined ? "open" : formatDuration(endMs - startMs),
    oneLine(failure === undefined ? value : `× ${value}`, VALUE_MAX),
  ];
}
