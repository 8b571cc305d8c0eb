/** Retries a step. If that has `maxRetryAttempts`, each of its failures goes into the journal. */
import type { Context, Duration } from "@restatedev/restate-sdk/fetch";
import { errorMessage } from "#base/error-message";
import { shortenText } from "#core/model/encoding/shorten-text";
import { STACK_KEY } from "#core/model/job-failure";
import { type Operation, wait } from "#libraries/client/operation";
import type { RunStep, Serde, StepRetries } from "#libraries/client/stream-types";
import { withCauses } from "./causes.ts";
import { durationMs } from "./checks.ts";
import { RetryableError, TerminalError, TimeoutError } from "./errors.ts";
import type { Job } from "./job.ts";
import { limitErrorOfRecord, type Permit } from "./permits.ts";
import {
  errorOfRecord,
  isUnbilled,
  type Payer,
  ProviderError,
  ProviderFailure,
} from "./provider-errors.ts";
import { isPause, isTerminal, retryByPolicy } from "./sdk-internals.ts";
import { withValidDelay, withValidTimes } from "./times.ts";

/** This many of a provider's refusals use up no attempt, as in Stet's own retries. */
const FREE_REFUSALS_MAX = 20;
/** The least delay after a refusal doubles, so that no header uses up the free ones at once. */
const REFUSAL_DELAY_MS = { ifAsked: 250, otherwise: 1_000, max: 60_000 };
/** After a provider's unknown error, the default delays of a step's attempts add up to this. */
const OUTAGE_MS = 24_000;
/** The metadata of a recorded failure that is retried. Its value is a `Progress` as JSON. */
const RETRY_KEY = "stet-retry";
/** The metadata of a run that has given up without starting its action. */
const UNSTARTED_KEY = "stet-unstarted";
const STACK_CHARACTERS_MAX = 8_000;

/** What the runs of a step have come to after a failure. */
interface Progress {
  readonly failures: number;
  readonly refusals: number;
  /** The time at which the first run began. */
  readonly sinceMs: number;
  readonly delayMs: number;
  /** This many of the failures are runs that ended with their attempt, as in a crash. */
  readonly lost?: number;
}

export interface Runner {
  readonly context: Context;
  readonly retries: StepRetries;
  readonly timeout: Duration | number | undefined;
  readonly permit: Permit;
  readonly job: Job | undefined;
}

type Action<T> = (failures: number) => Promise<T>;

/**
 * The SDK retries a step by ending the attempt. That repeats the steps beside it, and its count of
 * attempts starts anew when they advance. So a step with a bounded number of attempts records each
 * failure, sleeps, and asks for a new permit.
 */
export function runnerOf(runner: Runner): RunStep {
  const { context, retries, permit, job } = runner;
  return function* run<T>(name: string, action: Action<T>, serde: Serde<T>): Operation<T> {
    const { maxRetryAttempts } = retries;
    const policy = maxRetryAttempts === undefined ? undefined : policyOf(runner, maxRetryAttempts);
    const options = { ...(policy ? { maxRetryAttempts: 1 } : withValidTimes(retries)), serde };
    for (let before: Progress | undefined; ;) {
      // Only a run that the journal has already can be one that was lost.
      const lost = job?.rounds.loop.isReplaying ? countOf(context, "stet-lost-attempts") : 0;
      const once = async () => {
        permit.requirePaid();
        if (policy === undefined) return failAttempt(runner, name, action);
        return recordFailure(runner, { name, action, policy, lost }, before);
      };
      try {
        return yield* wait(context.run(name, once, options));
      } catch (failure) {
        if (!(failure instanceof TerminalError)) throw failure;
        // The stack is for the console. The job's caller must not get it with the error.
        Reflect.deleteProperty(failure.metadata ?? {}, STACK_KEY);
        const refusal = limitErrorOfRecord(context, failure);
        const error = refusal ?? errorOfRecord(failure);
        // No final report precedes a limit's refusal, a timeout, or an end that the SDK decides.
        const isEndedBySdk = options.maxRetryDuration !== undefined;
        if (!refusal && !isEndedBySdk && !(failure instanceof TimeoutError))
          job?.reported.add(error);
        // The option that has led to this record may be gone by now.
        const text = failure.metadata?.[RETRY_KEY];
        const after: Progress | undefined = text === undefined ? undefined : JSON.parse(text);
        const isFree = isUnbilled(failure) || failure.metadata?.[UNSTARTED_KEY] !== undefined;
        // The journals of 0.5.0 only count their refusals.
        if (isFree || (after?.refusals ?? 0) > (before?.refusals ?? 0)) permit.refund();
        if (after === undefined) throw error;
        permit.release();
        before = after;
      }
      yield* wait(context.sleep(before.delayMs, `${name}: retry`));
      yield* permit.acquire();
    }
  };
}

function payerOf({ context, permit, job }: Runner): Payer {
  return {
    id: context.request().id,
    permit: permit.name,
    isShared: (job?.rounds.stepCount ?? 0) > 1,
  };
}

function countOf(context: Context, header: string): number {
  return Number(context.request().attemptHeaders?.get(header)) || 0;
}

/** Runs the action of a step that follows the handler's retry policy. */
async function failAttempt<T>(runner: Runner, step: string, action: Action<T>): Promise<T> {
  const { context, job } = runner;
  try {
    return await action(0);
  } catch (error) {
    const thrown = error instanceof ProviderFailure ? errorForStet(runner, error) : error;
    const isFinal = isTerminal(context, thrown);
    await job?.report(originalOf(error), { step, attempt: job.attempt, isFinal });
    throw isFinal ? thrown : withCauses(withValidDelay(thrown));
  }
}

function errorForStet(runner: Runner, error: ProviderFailure): Error {
  const { kind, delayMs } = error.sorted;
  const message = error.messageFor(payerOf(runner), false);
  if (kind === "hopeless") return recordOf(error, message);
  if (kind !== "busy") return new Error(message);
  const boundMs = durationMs(withValidTimes(runner.retries).maxRetryDuration ?? Infinity);
  // Stet would wait as long as the message asks.
  if ((delayMs ?? 0) > boundMs) return recordOf(error, message);
  const earlier = Math.max(countOf(runner.context, "stet-attempt") - 1, 0);
  // A requested delay never counts against the policy, which has to pause a call in the end.
  if (delayMs === undefined && earlier >= FREE_REFUSALS_MAX) return retryByPolicy(message);
  const retryAfter = Math.min(refusalDelayMs(delayMs, earlier), boundMs);
  return new RetryableError(message, { retryAfter });
}

function originalOf(error: unknown): unknown {
  return error instanceof ProviderFailure ? error.cause : error;
}

interface Step<T> {
  readonly name: string;
  readonly action: Action<T>;
  readonly policy: Policy;
  /** This many runs since the last recorded one have ended without an outcome. */
  readonly lost: number;
}

/** Runs the action once. The SDK makes its last failure terminal. */
async function recordFailure<T>(
  runner: Runner,
  { name, action, policy, lost }: Step<T>,
  recorded: Progress = { failures: 0, refusals: 0, sinceMs: Date.now(), delayMs: 0 },
): Promise<T> {
  const allLost = (recorded.lost ?? 0) + lost;
  const before = {
    ...recorded,
    failures: recorded.failures + lost,
    ...(lost && { lost: allLost }),
  };
  try {
    // The first lost run is always repeated, since a step has to survive a crash.
    if (lost > 0 && allLost > 1 && before.failures >= policy.maxRetryAttempts) {
      throw new TerminalError(
        `The step "${name}" has used up its attempts. ${allLost} of them ended without a result, ` +
          "as after a crash, a timeout or a result that is too large",
        { metadata: { [UNSTARTED_KEY]: "" } },
      );
    }
    // Stet has counted the lost runs as attempts.
    return await action(before.failures + before.refusals - allLost);
  } catch (error) {
    const isSorted = error instanceof ProviderFailure;
    const isDecided = !isSorted && (isTerminal(runner.context, error) || isPause(error));
    const after = isDecided ? undefined : planRetry(withValidDelay(error), policy, before);
    const isFinal = after === undefined && !isPause(error);
    const attempt = before.failures + before.refusals + 1;
    await runner.job?.report(originalOf(error), { step: name, attempt, isFinal });
    if (isDecided) throw error;
    const message = isSorted
      ? error.messageFor(payerOf(runner), before.refusals > 0)
      : errorMessage(withCauses(error));
    const stack = isSorted ? undefined : stackOf(runner, error);
    if (after === undefined) {
      if (stack !== undefined) throw new TerminalError(message, { metadata: stack });
      throw isSorted ? recordOf(error, message) : error;
    }
    runner.context.console.warn(`The step "${name}" runs again in ${after.delayMs} ms: ${message}`);
    const metadata = { [RETRY_KEY]: JSON.stringify(after), ...stack };
    throw isSorted ? recordOf(error, message, metadata) : new TerminalError(message, { metadata });
  }
}

/** Under `retry`, no attempt fails with a step, so only the step's record can have its frames. */
function stackOf({ job }: Runner, error: unknown): Record<string, string> | undefined {
  const { stack } = Object(error);
  if (job?.settings.retry === undefined || typeof stack !== "string") return undefined;
  return { [STACK_KEY]: shortenText(stack, STACK_CHARACTERS_MAX) };
}

function recordOf({ sorted }: ProviderFailure, message: string, more = {}): TerminalError {
  const { code, metadata } = new ProviderError(sorted);
  return new TerminalError(message, { errorCode: code, metadata: { ...metadata, ...more } });
}

type Policy = ReturnType<typeof policyOf>;

/**
 * The defaults are those of the SDK's `run`.
 *
 * @throws TypeError if an option is no number or no duration, which would bound nothing
 */
function policyOf({ retries, timeout = Infinity }: Runner, attempts: number) {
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
  if (wrong !== undefined) {
    throw new TypeError(
      `A step has no valid ${wrong}. Give it a number, or { seconds: 5 } for a time`,
    );
  }
  const interval =
    retries.initialRetryInterval ?? retries.maxRetryInterval ?? retries.retryIntervalFactor;
  // The delays leave half of a step's time to its runs.
  const outageMs = Math.min(OUTAGE_MS, policy.maxRetryDuration / 2, durationMs(timeout) / 2);
  return { ...policy, outageMs: interval === undefined ? outageMs : 0 };
}

/** Returns undefined if no retry is left. */
function planRetry(error: unknown, policy: Policy, before: Progress): Progress | undefined {
  const { failures, refusals, sinceMs } = before;
  const kind = error instanceof ProviderFailure ? error.sorted.kind : undefined;
  const isFree = kind === "busy" && refusals < FREE_REFUSALS_MAX;
  const hasAttempts = isFree || (kind !== "hopeless" && failures + 1 < policy.maxRetryAttempts);
  const leftMs = policy.maxRetryDuration - (Date.now() - sinceMs);
  if (!hasAttempts || leftMs <= 0) return undefined;
  const counts = isFree ? { refusals: refusals + 1 } : { failures: failures + 1 };
  return {
    ...before,
    ...counts,
    delayMs: Math.ceil(Math.min(delayMsOf(error, policy, before), leftMs)),
  };
}

function delayMsOf(error: unknown, policy: Policy, { failures, refusals }: Progress): number {
  const grownMs = policy.initialRetryInterval * policy.retryIntervalFactor ** (failures + refusals);
  const usualMs = Math.min(grownMs, policy.maxRetryInterval);
  if (error instanceof RetryableError) return durationMs(error.retryAfter ?? usualMs);
  if (!(error instanceof ProviderFailure) || error.sorted.kind === "operator") return usualMs;
  const { kind, delayMs } = error.sorted;
  if (kind === "busy") return refusalDelayMs(delayMs, refusals);
  // These shares double, and those of all retries add up to one.
  const retries = policy.maxRetryAttempts - 1;
  const share = 2 ** (failures - retries) / (1 - 2 ** -retries);
  return Math.max(usualMs, policy.outageMs * share, delayMs ?? 0);
}

function refusalDelayMs(askedMs: number | undefined, earlier: number): number {
  const { ifAsked, otherwise, max } = REFUSAL_DELAY_MS;
  const leastMs = (askedMs === undefined ? otherwise : ifAsked) * 2 ** earlier;
  return Math.max(askedMs ?? 0, Math.min(leastMs, max));
}
