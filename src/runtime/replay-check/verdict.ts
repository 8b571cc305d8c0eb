/** Tells from the way a handler stops whether it has repeated the steps of a call. */
import { COMMAND_TYPES, type JournalEntry, nameOfCommand, type SignalId } from "#core/model/index";
import type { ErrorMessage } from "#core/service-protocol/index";
import { findIgnoredSignal } from "./awaited-signals.ts";
import { type RecordedCall, stepsOf } from "./recorded-call.ts";

/** What new code made of a recorded call. */
export type Verdict =
  /** It took the same steps. */
  | { readonly kind: "same" }
  /** It took another step, or failed. */
  | {
      readonly kind: "differs";
      /** Place among the steps, from 0; undefined if it failed behind the last one. */
      readonly step: number | undefined;
      readonly message: string;
      /** The step that it took there, by its type in the protocol. */
      readonly attempted?: { readonly type: number; readonly name: string } | undefined;
      /** The message is that of an exception, not of the SDK's comparison. */
      readonly hasThrown?: boolean | undefined;
    };

export type Difference = Extract<Verdict, { readonly kind: "differs" }>;

/** How a handler stops that is given a guarded journal. */
export type Stop = ErrorMessage | { readonly suspension: Uint8Array };

/** Runs the handler with the first `count` steps of the call or of `entries`, and the guard. */
type Rehearse = (count: number, entries?: readonly JournalEntry[]) => Promise<Stop>;

/** The handler has taken another step than the journal has, or waits before the journal ends. */
export const JOURNAL_MISMATCH = 570;
const SAME: Verdict = { kind: "same" };
const WAITS = "The handler now waits before this step, for something that had not happened by then";

export async function judge(call: RecordedCall, rehearse: Rehearse): Promise<Verdict> {
  const steps = stepsOf(call.entries);
  const count = steps.length;
  const stop = await rehearse(count);
  if (isAtGuard(stop, count)) return SAME;
  const failure = "suspension" in stop || waitsForRun(stop, steps) ? undefined : stop;
  const hasThrown = failure !== undefined && failure.code !== JOURNAL_MISMATCH;
  if (failure !== undefined && (failure.relatedCommandIndex ?? count) < count) {
    return verdictOf(failure);
  }
  const step = await findStepNotReached(count, rehearse);
  if (!hasThrown && step !== undefined) return { kind: "differs", step, message: WAITS };
  if (!hasThrown) {
    const signal = await findIgnoredSignal(call, stop, (entries) => rehearse(count, entries));
    return signal === undefined ? SAME : { kind: "differs", step, message: ignores(signal) };
  }
  // A call that was killed may have failed there with the old code, too.
  if (step === undefined && wasKilled(call)) return SAME;
  return { kind: "differs", step, message: failure.message, hasThrown };
}

function ignores(signal: SignalId): string {
  const awaited =
    typeof signal === "string" ? `the signal ${JSON.stringify(signal)}` : "its awakeable";
  return `The handler now waits for something other than ${awaited}`;
}

/** What the SDK says of a handler that has given up. */
export function verdictOf(
  failure: Pick<ErrorMessage, "code" | "message"> & Partial<ErrorMessage>,
): Difference {
  const { code, message, relatedCommandIndex: step, relatedCommandType: type } = failure;
  const name = failure.relatedCommandName ?? "";
  const attempted = type === undefined ? type : { type, name };
  return { kind: "differs", step, message, attempted, hasThrown: code !== JOURNAL_MISMATCH };
}

/**
 * The SDK does not say where a handler waits or throws. Moving the guard forward shows it: the
 * handler runs into the guard at each step that it reaches.
 */
async function findStepNotReached(count: number, rehearse: Rehearse): Promise<number | undefined> {
  const reaches = async (step: number): Promise<boolean> => isAtGuard(await rehearse(step), step);
  // Step 0 is the input.
  let reached = 0;
  let missed = count - 1;
  if (missed <= reached || (await reaches(missed))) return undefined;
  while (missed - reached > 1) {
    const middle = (reached + missed) >> 1;
    if (await reaches(middle)) reached = middle;
    else missed = middle;
  }
  return missed;
}

/** The SDK blames a `ctx.run` that has no result yet, although it is the recorded one. */
function waitsForRun(failure: ErrorMessage, steps: readonly JournalEntry[]): boolean {
  const { code, relatedCommandIndex: index, relatedCommandType: type } = failure;
  const step = index === undefined ? undefined : steps[index];
  if (code !== JOURNAL_MISMATCH || type !== COMMAND_TYPES.run || step?.type !== type) return false;
  return nameOfCommand(step.body) === (failure.relatedCommandName ?? "");
}

function isAtGuard(stop: Stop, index: number): boolean {
  if ("suspension" in stop) return false;
  return stop.code === JOURNAL_MISMATCH && stop.relatedCommandIndex === index;
}

function wasKilled({ hasEnded, entries }: RecordedCall): boolean {
  return hasEnded === true && !entries.some(({ type }) => type === COMMAND_TYPES.output);
}
