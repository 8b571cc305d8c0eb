/** Steps that may have a limit, and that back off when their provider is busy. */
import type { Context, RunOptions } from "@restatedev/restate-sdk/fetch";
import { type Operation, wait } from "#libraries/client/operation";
import type { StepRetries } from "#libraries/client/stream-types";
import { stepSignal } from "#libraries/client/streamed-step";
import { refuseUnknown } from "./checks.ts";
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
  return yield* withPermit(context, options, create(retries));
}

export function* plainStep<T>(
  context: Context,
  name: string,
  action: (run: StepRun) => T | Promise<T>,
  retries: RunOptions<T>,
): Operation<T> {
  const { signal, abort } = stepSignal(context);
  // After a cancellation, a client's own abort error would fail the whole attempt.
  const run = () =>
    backingOff(action)({ signal }).catch((error: unknown) => {
      throw signal.aborted ? signal.reason : error;
    });
  try {
    return yield* wait(context.run(name, run, retries));
  } catch (error) {
    abort(error);
    throw error;
  }
}
