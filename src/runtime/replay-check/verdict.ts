/** Infers from the way a handler stops whether it has repeated the recorded steps of a call. */
import { COMMAND_TYPES, type JournalEntry, nameOfCommand, type SignalId } from "#core/model/index";
import type { ErrorMessage } from "#core/service-protocol/index";
import { findIgnoredSignal } from "./awaited-signals.ts";
import { type RecordedCall, replayStepsOf } from "./recorded-call.ts";

/** The result of replaying a recorded call against new code. */
export type ReplayVerdict =
  /** The new code took the same steps. */
  | { readonly kind: "same" }
  /** The new code took a different step, or failed. */
  | {
      readonly kind: "differs";
      /** Zero-based index of the step, or undefined if the code failed after the last step. */
      readonly step: number | undefined;
      readonly message: string;
      /** The step that the new code took instead, with its message type in the protocol. */
      readonly attempted?: { readonly type: number; readonly name: string } | undefined;
      /**
       * Whether `message` comes from an exception, rather than from the SDK's journal comparison.
       */
      readonly hasThrown?: boolean | undefined;
    };

export type ReplayDifference = Extract<ReplayVerdict, { readonly kind: "differs" }>;

/** The error or suspension with which a handler stops during a replay. */
export type HandlerStopMessage = ErrorMessage | { readonly suspension: Uint8Array };

/**
 * Replays the first `count` steps of the call or of `entries`, followed by a guard step that no
 * handler matches, and returns how the handler stopped.
 */
type Rehearse = (count: number, entries?: readonly JournalEntry[]) => Promise<HandlerStopMessage>;

/**
 * The SDK's error code for a handler that takes a different step than the journal has, or that
 * waits before the journal ends.
 */
export const JOURNAL_MISMATCH = 570;
const SAME: ReplayVerdict = { kind: "same" };
const WAITS = "The handler now waits before this step, for something that had not happened by then";

/**
 * Replays a call and decides whether the new code takes the same steps.
 *
 * A handler that reaches the guard (a dummy step after the last recorded one) has repeated all
 * steps. If the SDK reports a mismatch at a recorded step, that step is the difference. Otherwise
 * the handler waited or threw, and further replays find the first step that it does not reach. A
 * handler that waits after the last step passes, unless it ignores a signal of the recorded call.
 */
export async function judgeReplay(call: RecordedCall, rehearse: Rehearse): Promise<ReplayVerdict> {
  const steps = replayStepsOf(call.entries);
  const count = steps.length;
  const stop = await rehearse(count);
  if (isAtGuard(stop, count)) return SAME;
  const failure = "suspension" in stop || waitsForRun(stop, steps) ? undefined : stop;
  const hasThrown = failure !== undefined && failure.code !== JOURNAL_MISMATCH;
  if (failure !== undefined && (failure.relatedCommandIndex ?? count) < count) {
    return toReplayDifference(failure);
  }
  const step = await findStepNotReached(count, rehearse);
  if (!hasThrown && step !== undefined) return { kind: "differs", step, message: WAITS };
  if (!hasThrown) {
    const signal = await findIgnoredSignal(call, stop, (entries) => rehearse(count, entries));
    return signal === undefined ? SAME : { kind: "differs", step, message: ignores(signal) };
  }
  // Ignore a failure after the last step if the call was killed: it may have failed there with the
  // old code, too.
  if (step === undefined && wasKilled(call)) return SAME;
  return { kind: "differs", step, message: failure.message, hasThrown };
}

function ignores(signal: SignalId): string {
  const awaited =
    typeof signal === "string" ? `the signal ${JSON.stringify(signal)}` : "its awakeable";
  return `The handler now waits for something other than ${awaited}`;
}

/** Converts the error that the SDK reports for a handler into a difference. */
export function toReplayDifference(
  failure: Pick<ErrorMessage, "code" | "message"> & Partial<ErrorMessage>,
): ReplayDifference {
  const { code, message, relatedCommandIndex: step, relatedCommandType: type } = failure;
  const name = failure.relatedCommandName ?? "";
  const attempted = type === undefined ? type : { type, name };
  return { kind: "differs", step, message, attempted, hasThrown: code !== JOURNAL_MISMATCH };
}

/**
 * Finds the first step that the handler does not reach, by binary search, since the SDK does not
 * report where a handler waits or throws. Each probe replaces one step with a dummy step (the
 * guard), and checks whether the SDK reports a mismatch there.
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

/**
 * Whether the SDK reports a mismatch for a `ctx.run` that matches the recorded step and only lacks
 * its result.
 */
function waitsForRun(failure: ErrorMessage, steps: readonly JournalEntry[]): boolean {
  const { code, relatedCommandIndex: index, relatedCommandType: type } = failure;
  const step = index === undefined ? undefined : steps[index];
  if (code !== JOURNAL_MISMATCH || type !== COMMAND_TYPES.run || step?.type !== type) return false;
  return nameOfCommand(step.body) === (failure.relatedCommandName ?? "");
}

function isAtGuard(stop: HandlerStopMessage, index: number): boolean {
  if ("suspension" in stop) return false;
  return stop.code === JOURNAL_MISMATCH && stop.relatedCommandIndex === index;
}

function wasKilled({ hasEnded, entries }: RecordedCall): boolean {
  return hasEnded === true && !entries.some(({ type }) => type === COMMAND_TYPES.output);
}
