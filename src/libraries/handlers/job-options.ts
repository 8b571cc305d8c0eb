/** The options that bound a job's retries, report its errors, and wrap its steps. */
import type { Duration } from "@restatedev/restate-sdk/fetch";
import { durationMs, printDuration, refuseUnknown } from "./checks.ts";

export interface Retry {
  /** How often each step, and the code outside steps, may run. The first run counts. */
  readonly maxAttempts: number;
  /** The delay before the first retry, which then doubles. The default is 15 s. */
  readonly initialInterval?: Duration;
  /** The longest delay. The default is 10 minutes, or `initialInterval` if that is longer. */
  readonly maxInterval?: Duration;
}

export interface StepInfo {
  readonly invocationId: string;
  readonly service: string;
  readonly handler: string;
  readonly step: string;
}

export interface ErrorInfo extends Omit<StepInfo, "step"> {
  /** It is undefined for an error of the code outside steps. */
  readonly step: string | undefined;
  /** The first attempt has the number 1. */
  readonly attempt: number;
  /** It is true if the library gives up. The handler may still catch the error of a step. */
  readonly isFinal: boolean;
}

/** A handler or a whole service takes these. A handler's value replaces that of its service. */
export interface JobOptions {
  /**
   * Bounds the retries of each step and of the handler's own code. The last failure is a
   * `TerminalError`. Without it, Stet retries for about an hour, and then pauses the call.
   */
  readonly retry?: Retry | undefined;
  /**
   * Gets the original exception of each failed attempt, for example for Sentry. It cannot use the
   * context, and its own error changes nothing. The attempt waits for it for at most 5 s.
   */
  readonly onError?: ((error: unknown, info: ErrorInfo) => unknown) | undefined;
  /** Wraps each run of a step, and has to await `next()`. Its error is a failure of that run. */
  readonly aroundStep?: ((next: () => Promise<unknown>, info: StepInfo) => unknown) | undefined;
}

export const JOB_OPTIONS = "retry, onError, aroundStep";

/**
 * Returns the options of a job, and the others.
 *
 * @throws TypeError if one has a wrong value, so that the process fails when it starts
 */
export function splitJobOptions<Given extends JobOptions>(
  given: Given,
  inherited: JobOptions = {},
): [JobOptions, Omit<Given, keyof JobOptions>] {
  const {
    retry = inherited.retry,
    onError = inherited.onError,
    aroundStep = inherited.aroundStep,
    ...others
  } = given;
  requireFunctions({ onError, aroundStep });
  if (retry !== undefined) checkRetry(retry);
  return [{ retry, onError, aroundStep }, others];
}

export function requireFunctions(options: object): void {
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || typeof value === "function") continue;
    throw new TypeError(`The option ${name} must be a function`);
  }
}

function checkRetry({ maxAttempts, initialInterval, maxInterval, ...others }: Retry): void {
  if (!Number.isInteger(maxAttempts) || maxAttempts < 1) {
    throw new TypeError("retry needs a whole number from 1, as in { maxAttempts: 3 }");
  }
  refuseUnknown(others, "retry", "maxAttempts, initialInterval, maxInterval");
  printDuration(initialInterval, "initialInterval");
  printDuration(maxInterval, "maxInterval");
}

/** With the defaults, three attempts span 45 s, which outlasts the restart of a receiver. */
export function intervalsOf(
  { initialInterval, maxInterval }: Retry,
  stepsFirst?: Duration | number,
) {
  const firstMs = durationMs(stepsFirst ?? initialInterval ?? 15_000);
  return { firstMs, maxMs: durationMs(maxInterval ?? Math.max(firstMs, 600_000)) };
}
