/** Steps that may have a limit, and that back off when their provider is busy. */
import {
  type Context,
  type RunOptions,
  type Serde,
  serde as serdes,
  TerminalError,
} from "@restatedev/restate-sdk/fetch";
import { errorMessage } from "#base/error-message";
import { type Operation, wait } from "#libraries/client/operation";
import type { StepRetries } from "#libraries/client/stream-types";
import { stepSignal } from "#libraries/client/streamed-step";
import { refuseUndefinedLimits, refuseUnknown } from "./checks.ts";
import type { CostIsFor } from "./metadata.ts";
import { type PermitOptions, withPermit } from "./permits.ts";
import { backingOff } from "./provider-errors.ts";

export type StepOptions<T, Unit extends string> = PermitOptions<T, Unit> &
  StepRetries &
  NoInfer<CostIsFor<Unit>>;

export interface StepRun {
  /** Aborts when the result of this run is no longer needed. Pass it to your request. */
  readonly signal: AbortSignal;
}

/** Runs the operation that `create` makes from the retry options, under the limit of the others. */
export function* limitedStep<T>(
  context: Context,
  options: PermitOptions<T, string> & StepRetries,
  create: (retries: StepRetries) => Operation<T>,
): Operation<T> {
  const { limit, cost, used, priority, maxWait, ...retries } = options;
  const { maxRetryAttempts, maxRetryDuration, initialRetryInterval, ...rest } = retries;
  const { maxRetryInterval, retryIntervalFactor, ...others } = rest;
  refuseUnknown(others, "A step");
  refuseUndefinedLimits(options, "A step");
  return yield* withPermit(context, options, create(retries));
}

export function* plainStep<T>(
  context: Context,
  name: string,
  action: (run: StepRun) => T | Promise<T>,
  { serde = serdes.json as Serde<T>, ...retries }: RunOptions<T>,
): Operation<T> {
  const { signal, abort } = stepSignal(context);
  // After a cancellation, a client's own abort error would fail the whole attempt.
  const run = () =>
    backingOff(action)({ signal }).then(
      (result) => serializeResult(name, result, serde),
      (error: unknown) => Promise.reject(signal.aborted ? signal.reason : error),
    );
  try {
    const options = { ...retries, serde: serdes.binary };
    return serde.deserialize(yield* wait(context.run<Uint8Array>(name, run, options)));
  } catch (error) {
    abort(error);
    throw error;
  }
}

/**
 * The SDK would retry a result that it cannot write without any bound, and pay for each run. One
 * that it cannot read again would fail each replay.
 *
 * @throws TerminalError if the serde cannot write the result, or refuses to read it
 */
export function serializeResult<T>(name: string, result: T, serde: Serde<T>) {
  try {
    const bytes = serde.serialize(result);
    serde.deserialize(bytes);
    return bytes;
  } catch (error) {
    const problem = `The result of the step "${name}" cannot be recorded: ${errorMessage(error)}`;
    throw new TerminalError(problem);
  }
}
