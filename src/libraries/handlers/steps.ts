/** Steps that may have a limit, and that back off when their provider is busy. */
import {
  type Context,
  type Duration,
  type Serde,
  serde as serdes,
} from "@restatedev/restate-sdk/fetch";
import type { Operation } from "#libraries/client/operation";
import { RETRY_OPTIONS } from "#libraries/client/options";
import { StepCancelled, StepControl } from "#libraries/client/running-steps";
import type { RunStep, StepRetries, StepRun } from "#libraries/client/stream-types";
import { refuseUndefinedLimits } from "./checks.ts";
import { CancelledError } from "./errors.ts";
import { intervalsOf } from "./job-options.ts";
import type { CostIsFor } from "./metadata.ts";
import { refuseUnknownIn } from "./order.ts";
import { type PermitOptions, permitOf } from "./permits.ts";
import type { Classifying } from "./provider-errors.ts";

import { encodeStepResult, warnIfEmptied } from "./results.ts";
import { runnerOf } from "./retries.ts";
import type { Scheduler } from "./scheduler.ts";

/** A step with a timeout makes as many attempts as Stet's default policy. */
const TIMED_ATTEMPTS_MAX = 70;
const OPTIONS = `limit, cost, used, priority, maxWait, timeout, classifyError, ${RETRY_OPTIONS}`;

export interface Timed {
  /**
   * The step throws the SDK's `TimeoutError` if it has not ended after this time, with its waits
   * and retries. Its `signal` then aborts, and its permit returns.
   */
  readonly timeout?: Duration | number;
}

export type StepOptions<T, Unit extends string> = PermitOptions<T, Unit> &
  Timed &
  Classifying &
  StepRetries &
  NoInfer<CostIsFor<Unit>>;

/**
 * Runs the operation that `create` makes, with the limit and the retries of the options.
 *
 * @param ownOptions the names of the options that the caller has taken out
 */
export function* limitedStep<T>(
  context: Context,
  { job }: Scheduler,
  options: PermitOptions<T, string> & StepRetries & Timed & Classifying,
  create: (run: RunStep) => Operation<T>,
  ownOptions: string,
): Operation<T> {
  refuseUnknownIn(context, options, "A step", `${OPTIONS}, ${ownOptions}`);
  const { limit, cost, used, priority, maxWait, timeout, classifyError, ...retries } = options;
  refuseUndefinedLimits(options, "A step");
  if (classifyError !== undefined && typeof classifyError !== "function") {
    throw new TypeError("The option classifyError of a step must be a function");
  }
  const policy = { ...retries };
  const retry = job?.settings.retry;
  if (retry !== undefined) {
    const { firstMs, maxMs } = intervalsOf(retry, retries.initialRetryInterval);
    policy.maxRetryAttempts ??= retry.maxAttempts;
    policy.initialRetryInterval ??= firstMs;
    policy.maxRetryInterval ??= maxMs;
  }
  // No timeout could end the back-off of a whole attempt.
  if (timeout !== undefined) policy.maxRetryAttempts ??= TIMED_ATTEMPTS_MAX;
  const permit = permitOf<T>(context, options);
  try {
    yield* permit.acquire();
    const result = yield* create(runnerOf({ context, retries: policy, timeout, permit, job }));
    permit.settle(result);
    return result;
  } finally {
    permit.release();
  }
}

export interface PlainStep<T> {
  readonly name: string;
  action(run: Required<StepRun>): T | Promise<T>;
  readonly serde: Serde<T> | undefined;
}

export function* plainStep<T>(
  context: Context,
  { name, action, serde = serdes.json as Serde<T> }: PlainStep<T>,
  run: RunStep,
): Operation<T> {
  const control = new StepControl(context);
  let decoded: { readonly value: T } | undefined;
  const encode = (result: T) => {
    if (serde === serdes.json) warnIfEmptied(name, result);
    const bytes = serde.serialize(result);
    // A result that cannot be read again would fail each replay.
    decoded = { value: serde.deserialize(bytes) };
    return bytes;
  };
  // After a cancellation, a client's own abort error would fail the whole attempt.
  const fail = (error: unknown): never => {
    const cause: unknown = control.signal.aborted ? control.signal.reason : error;
    throw cause instanceof StepCancelled ? new CancelledError() : cause;
  };
  const perform = (failures: number) =>
    control
      .run(failures, async (step) => action(step))
      .then((result) => encodeStepResult(name, () => encode(result)), fail);
  try {
    const bytes = yield* run<Uint8Array>(name, perform, serdes.binary);
    return decoded === undefined ? serde.deserialize(bytes) : decoded.value;
  } catch (error) {
    control.abort(error);
    throw error;
  }
}
