/** A step that writes a draft to a stream: its journal entries, and each of its runs. */
import { DraftWriter, FinalRefusal } from "./draft-writer.ts";
import { findIngressUrl } from "./ingress-url.ts";
import { JSON_SERDE, JSON_SERDES } from "./json-serde.ts";
import { type Operation, wait } from "./operation.ts";
import { StepCancelled, StepControl } from "./running-steps.ts";
import type { Draft, RunStep, StreamContext } from "./stream-types.ts";

/** The journaled result of a streamed step. One that an operator has given has no draft. */
type Written<T> =
  | { readonly result: T; readonly draft?: string; readonly messages?: number }
  | { readonly refusal: string; readonly hasBegun: boolean };

/** An offset that no stream has. A read from it returns at once, and changes nothing. */
const NO_OFFSET = "9000000000000000_0000000000000000";
const START_HEADER = "stet-attempt-start";

export interface StreamedStep<Message, T> {
  readonly context: StreamContext;
  readonly stream: string;
  /** The address of Stet, if the code gives one. */
  readonly url?: string | undefined;
  readonly name: string;
  action(draft: Required<Draft<Message>>): Promise<T>;
  readonly run: RunStep;
}

/** Describes a call of the built-in service `stet.streams`, for the SDK's `genericCall`. */
export function streamCall(stream: string, method: string, parameter: object = {}) {
  return { service: "stet.streams", key: stream, method, parameter, ...JSON_SERDES };
}

/** Opens the stream's writer, runs the step, and commits its draft or abandons it. */
export function* streamedStep<Message, T>(
  step: StreamedStep<Message, T>,
  { reset, keep }: { readonly reset: object | undefined; readonly keep: boolean | undefined },
): Operation<T> {
  const { context, stream, name } = step;
  const call = <Result>(method: string, parameter?: object) =>
    wait(context.genericCall<object, Result>(streamCall(stream, method, parameter)));
  let begin: string;
  try {
    ({ begin } = yield* call<{ begin: string }>("open", { reset, keep }));
  } catch (error) {
    // If `open` was cancelled, the stream has still opened this step's writer, so abandon it. If
    // `open` was refused, do nothing: an open writer would belong to another step.
    if (isCancelled(error)) yield* call("abandon");
    throw error;
  }
  const control = new StepControl(context, step.url);
  const writeOnce = (failures: number) => writeDraft(step, { begin, keep, failures }, control);
  function* write(): Operation<Written<T>> {
    return writtenOf<T>(yield* step.run<unknown>(name, writeOnce, JSON_SERDE));
  }
  let written: Written<T>;
  try {
    written = yield* write();
    if ("refusal" in written && !written.hasBegun) {
      // After a restart from a journal prefix, the step may run before the stream has reopened its
      // writer. The stream answers this dummy read only afterwards.
      try {
        yield* call("read", { offset: NO_OFFSET });
      } catch (error) {
        if (isCancelled(error)) throw error;
      }
      written = yield* write();
    }
    if ("refusal" in written) return yield* failTerminally(context, name, written.refusal);
  } catch (error) {
    control.abort(error);
    yield* call("abandon");
    throw error;
  }
  if (written.draft === undefined) yield* call("abandon");
  else yield* call("commit", { draft: written.draft, messages: written.messages });
  return written.result;
}

/** `stet resolve --step` records the plain result, and not what `writeDraft` returns. */
function writtenOf<T>(recorded: unknown): Written<T> {
  const { draft, messages, refusal, hasBegun } = Object(recorded);
  const isOwn =
    (typeof draft === "string" && typeof messages === "number") ||
    (typeof refusal === "string" && typeof hasBegun === "boolean");
  return isOwn ? (recorded as Written<T>) : { result: recorded as T };
}

/** A step that runs out of time is cancelled too. */
function isCancelled(error: unknown): boolean {
  return error instanceof Error && ["CancelledError", "TimeoutError"].includes(error.name);
}

interface DraftRun {
  readonly begin: string;
  readonly keep: boolean | undefined;
  readonly failures: number;
}

async function writeDraft<Message, T>(
  { context, url, action }: StreamedStep<Message, T>,
  { begin, keep, failures }: DraftRun,
  control: StepControl,
): Promise<Written<T>> {
  // Only a run needs the address: `stet replay` sends none.
  const writer = new DraftWriter(findIngressUrl(context, url), control.signal, control.onState);
  const { append, flush, signal } = writer;
  let draft: string | undefined;
  try {
    draft = await writer.begin(begin, orderOf(context, failures));
    const result = await control.run(failures, (run) => action({ ...run, append, flush, signal }));
    // `flush` also throws after an abort, in case the action has caught the abort and returned a
    // partial result.
    await writer.flush();
    return { result, draft, messages: writer.count };
  } catch (error) {
    const cause: unknown = writer.signal.aborted ? writer.signal.reason : error;
    // A draft that outlives its failure needs the messages that still wait for their batch.
    if (keep === true) await writer.flushAfterFailure();
    // Record a final refusal as the result. A retry would repeat costly work, and be refused again.
    // A replay never reads the refusal for a cancellation, which precedes it in the journal.
    if (!(cause instanceof FinalRefusal || cause instanceof StepCancelled)) throw cause;
    return { refusal: cause.message, hasBegun: draft !== undefined };
  } finally {
    writer.end();
  }
}

/**
 * Returns the header by which a request that arrives late ends no later run's draft. A step with
 * bounded retries has several runs in one attempt.
 */
function orderOf(context: StreamContext, failures: number): Record<string, string> {
  const start = context.request().attemptHeaders?.get(START_HEADER);
  return typeof start === "string" ? { [START_HEADER]: `${Number(start) + failures}` } : {};
}

/**
 * Throws a terminal error. The SDK recognises those by their class, which is not imported here, but
 * creates one when a step has no retries left.
 */
function failTerminally(context: StreamContext, name: string, message: string): Operation<never> {
  const fail = () => Promise.reject(new Error(message));
  return wait(context.run<never>(`${name}: refused`, fail, { maxRetryAttempts: 1 }));
}
