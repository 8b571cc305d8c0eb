/** Retries a step that has `maxRetryAttempts`, with each failure in the journal. */
import {
  type Context,
  RestateError,
  RetryableError,
  TerminalError,
} from "@restatedev/restate-sdk/fetch";
import { errorMessage } from "#base/error-message";
import { type Operation, wait } from "#libraries/client/operation";
import type { RunStep, Serde, StepRetries } from "#libraries/client/stream-types";
import { durationMs } from "./checks.ts";
import type { Permit } from "./permits.ts";
import { ProviderBusyError } from "./provider-errors.ts";

/** This many of a provider's refusals use up no attempt, as in Stet's own retries. */
const FREE_REFUSALS_MAX = 20;
/** The metadata of a recorded failure that is retried. Its value is a `Progress` as JSON. */
const RETRY_KEY = "stet-retry";

/** What the runs of a step have come to after a failure. */
interface Progress {
  readonly failures: number;
  readonly refusals: number;
  /** The time at which the first run began. */
  readonly sinceMs: number;
  readonly delayMs: number;
}

/**
 * The SDK retries a step by ending the attempt. That repeats the steps beside it, its count of
 * attempts starts anew when they advance, and no budget can refuse the retry. So a step with a
 * bounded number of attempts records each failure, sleeps, and asks for a new permit.
 */
export function runnerOf(context: Context, retries: StepRetries, permit: Permit): RunStep {
  return function* run<T>(name: string, action: Step<T>["action"], serde: Serde<T>): Operation<T> {
    if (retries.maxRetryAttempts === undefined) {
      return yield* wait(context.run(name, () => action(0), { ...retries, serde }));
    }
    const policy = policyOf(retries, retries.maxRetryAttempts);
    for (let before: Progress | undefined; ; ) {
      const once = () => recordFailure(context, { name, action, policy }, before);
      try {
        return yield* wait(context.run(name, once, { maxRetryAttempts: 1, serde }));
      } catch (error) {
        const text = error instanceof TerminalError ? error.metadata?.[RETRY_KEY] : undefined;
        if (text === undefined) throw error;
        const after: Progress = JSON.parse(text);
        if (after.refusals > (before?.refusals ?? 0)) permit.refund();
        else permit.release();
        before = after;
      }
      yield* wait(context.sleep(before.delayMs, `${name}: retry`));
      yield* permit.acquire();
    }
  };
}

interface Step<T> {
  readonly name: string;
  action(failures: number): Promise<T>;
  readonly policy: Policy;
}

/** Runs the action once. Its last failure stays as it is, since the SDK makes that terminal. */
async function recordFailure<T>(
  context: Context,
  { name, action, policy }: Step<T>,
  before: Progress = { failures: 0, refusals: 0, sinceMs: Date.now(), delayMs: 0 },
): Promise<T> {
  try {
    return await action(before.failures + before.refusals);
  } catch (error) {
    // The SDK's build for workerd does not export `PauseError`.
    const isPause = error instanceof RestateError && error.name === "PauseError";
    if (error instanceof TerminalError || isPause) throw error;
    const after = planRetry(error, policy, before);
    if (after === undefined) throw error;
    const message = errorMessage(error);
    context.console.warn(`The step "${name}" runs again in ${after.delayMs} ms: ${message}`);
    throw new TerminalError(message, { metadata: { [RETRY_KEY]: JSON.stringify(after) } });
  }
}

type Policy = ReturnType<typeof policyOf>;

/**
 * The defaults are those of the SDK's `run`.
 *
 * @throws TypeError if an option is no number or no duration, which would bound nothing
 */
function policyOf(retries: StepRetries, attempts: number) {
  const { maxRetryDuration = Infinity, retryIntervalFactor = 2 } = retries;
  const { initialRetryInterval = 50, maxRetryInterval = 10_000 } = retries;
  const policy = {
    maxRetryAttempts: attempts,
    maxRetryDuration: durationMs(maxRetryDuration),
    initialRetryInterval: durationMs(initialRetryInterval),
    maxRetryInterval: durationMs(maxRetryInterval),
    retryIntervalFactor,
  };
  const [wrong] = Object.entries(policy).find(([, value]) => !(value >= 0)) ?? [];
  if (wrong === undefined) return policy;
  throw new TypeError(
    `A step has no valid ${wrong}. Give it a number, or { seconds: 5 } for a time`,
  );
}

/** Returns undefined if no retry is left. */
function planRetry(error: unknown, policy: Policy, before: Progress): Progress | undefined {
  const { failures, refusals, sinceMs } = before;
  const isFree = error instanceof ProviderBusyError && refusals < FREE_REFUSALS_MAX;
  const hasAttempts = isFree || failures + 1 < policy.maxRetryAttempts;
  if (!hasAttempts || Date.now() - sinceMs >= policy.maxRetryDuration) return undefined;
  const grownMs = policy.initialRetryInterval * policy.retryIntervalFactor ** (failures + refusals);
  const asked = error instanceof RetryableError ? error.retryAfter : undefined;
  const delayMs = durationMs(asked ?? Math.min(grownMs, policy.maxRetryInterval));
  const counts = isFree ? { refusals: refusals + 1 } : { failures: failures + 1 };
  return { ...before, ...counts, delayMs: Math.ceil(delayMs) };
}
