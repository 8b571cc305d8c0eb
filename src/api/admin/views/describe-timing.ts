/** Explains in a sentence why an invocation takes as long as it does. */
import { formatElapsed } from "#base/elapsed";
import type { SentencePart, TimeCategory } from "#core/api-types/views";
import { PERMIT_CALL_NAME } from "#core/journal/step-times";
import { plain, quoted, strong, timeSincePart } from "./sentence-parts.ts";
import type { InvocationTiming, StepGroupTiming } from "./time-spent.ts";

/**
 * The group of similarly named steps that took longest, in the invocation itself or in an
 * invocation that it called.
 */
export interface SlowestStepGroup {
  readonly run: InvocationTiming;
  readonly group: StepGroupTiming;
  /**
   * Usual duration of all steps of the group together. Undefined if there are too few other runs to
   * compare.
   */
  readonly usualMs: number | undefined;
}

interface Timing {
  readonly run: InvocationTiming;
  readonly culprit: SlowestStepGroup | undefined;
  /** Usual duration of a whole invocation of the handler. */
  readonly usualMs: number | undefined;
  readonly nowMs: number;
}

type Parts = readonly SentencePart[];

/** The timing sentence does not mention a wait in a queue that is shorter than this. */
const QUEUED_MS_MIN = 100;

/** Returns the sentences about timing, which follow the sentence about the invocation's state. */
export function describeTiming({ run, culprit, usualMs, nowMs }: Timing): Parts {
  const queuedMs = run.groups.find(({ kind }) => kind === "queue")?.totalMs ?? 0;
  const wasQueued = queuedMs >= Math.max(QUEUED_MS_MIN, run.tookMs / 4);
  const sentences = [
    culprit === undefined ? [] : describeCulprit(run, culprit, nowMs),
    wasQueued ? [plain("Before it started, it was queued for "), took(queuedMs), plain(".")] : [],
    usualMs === undefined ? [] : [plain(`A whole run usually takes ${formatElapsed(usualMs)}.`)],
  ].filter((parts) => parts.length > 0);
  return sentences.flatMap((parts, index) => (index === 0 ? parts : [plain(" "), ...parts]));
}

function describeCulprit(
  own: InvocationTiming,
  { run, group, usualMs }: SlowestStepGroup,
  nowMs: number,
): Parts {
  const { pathMs, count, failedTries, longest } = group;
  const link = { text: `${run.service} / ${run.handler}`, is: "invocation", id: run.id } as const;
  const what = [
    ...nameOf(group),
    ...(count > 1 ? [plain(` (${count.toLocaleString("en")} times)`)] : []),
    ...(run === own ? [] : [plain(" in "), link]),
  ];
  const usual = usualMs === undefined ? "" : `, usually ${formatElapsed(usualMs)}`;
  if (longest?.isOpen === true && count === 1) {
    const end = [plain(": "), timeSincePart(longest.startMs, nowMs), plain(` so far${usual}.`)];
    return [plain("The time goes into "), ...what, ...end];
  }
  const tries = failedTries === 1 ? "1 try" : `${failedTries} tries`;
  const because = failedTries === 0 ? "" : `; ${tries} failed`;
  return [
    plain(own.hasEnded ? "The longest part was " : "The longest part so far was "),
    ...what,
    plain(": "),
    took(pathMs),
    plain(`${usual}${because}.`),
  ];
}

function took(durationMs: number): SentencePart {
  return strong(formatElapsed(durationMs));
}

/**
 * Words for each kind of step: the phrase for an unnamed step, and the prefix for a step's name.
 */
const WORDS: Readonly<Record<TimeCategory, readonly [string, string?]>> = {
  run: ["a step without a name", ""],
  call: ["a call", "the call to "],
  attach: ["waiting for another invocation", "waiting for "],
  sleep: ["sleeping", "the sleep "],
  "get-promise": ["waiting for a promise", "waiting for promise "],
  signal: ["waiting for an awakeable", "waiting for signal "],
  queue: ["the wait in the queue"],
  between: ["the time between steps"],
};

function nameOf({ kind, name }: StepGroupTiming): Parts {
  const [unnamed, before = ""] = WORDS[kind];
  if (name === "") return [plain(unnamed)];
  if (kind === "call" && name === PERMIT_CALL_NAME) return [plain("waiting for a permit")];
  if (kind === "call" || kind === "attach") return [plain(before), quoted(name)];
  return [plain(`${before}“`), quoted(name), plain("”")];
}
