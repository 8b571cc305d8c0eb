/**
 * Applies `retry`, `onError` and `aroundStep` to one attempt, whichever way its handler is served.
 *
 * A step records its failures (`retries.ts`). The handler's own code cannot, since each replay of
 * such a record would run that code again. So it fails the attempt, and Stet counts those.
 */
import {
  type Context,
  type RestatePromise,
  type RunOptions,
  type Serde,
  serde as serdes,
} from "@restatedev/restate-sdk/fetch";
import { backoffMs } from "#async/backoff";
import { errorMessage } from "#base/error-message";
import { withCauses } from "./causes.ts";
import { CancelledError, RetryableError, TerminalError, TimeoutError } from "./errors.ts";
import { type ErrorInfo, intervalsOf, type JobOptions } from "./job-options.ts";
import { callHook, noteStart } from "./on-error.ts";
import { endJob, endsJobs, requireEndOfJobs } from "./on-failure.ts";
import { encodeStepResult } from "./results.ts";
import { Rounds } from "./rounds.ts";
import { requireKnownSdk } from "./sdk-check.ts";
import { codecsOf, isPause, isTerminal } from "./sdk-internals.ts";
import { withValidDelay, withValidTimes } from "./times.ts";

export interface JobSettings extends JobOptions {
  /** The name of the handler that runs `onFailure`. */
  readonly failureHandler?: string | undefined;
}

export class Job {
  readonly rounds: Rounds;
  readonly settings: JobSettings;
  /** These are the recorded failures of steps, whose originals `onError` has got. */
  readonly reported = new Set<unknown>();
  readonly #context: Context;
  #hasProgress = false;

  constructor(context: Context, settings: JobSettings = {}) {
    requireKnownSdk();
    if (settings.failureHandler !== undefined) requireEndOfJobs(context);
    this.#context = context;
    this.rounds = new Rounds(context);
    this.settings = settings;
  }

  /** Stet counts the failures that have named a delay, anew after each step. 0.6.0 does not. */
  get attempt(): number {
    const headers = this.#context.request().attemptHeaders;
    const ofCall = Number(headers.get("stet-attempt") ?? 1);
    if (this.settings.retry === undefined) return ofCall;
    return this.#hasProgress ? 1 : Number(headers.get("stet-failed-attempts")) + 1 || ofCall;
  }

  async host<T>(handler: () => Promise<T>): Promise<T> {
    const { loop } = this.rounds;
    const { retry, onError, failureHandler } = this.settings;
    const context = this.#context;
    if (onError !== undefined) noteStart(context.request());
    const endsAtOnce = (retry ?? failureHandler) !== undefined && endsJobs(context);
    let isReplaying = true;
    try {
      return await this.rounds.host(handler, (error) => {
        isReplaying = loop.isReplaying;
        return this.#isFinal(error, !isReplaying);
      });
    } catch (error) {
      if (endsAtOnce || (onError ?? failureHandler)) loop.end();
      // In a replay, a result would contradict the rest of the journal.
      throw await this.#fail(error, undefined, endsAtOnce || !isReplaying);
    } finally {
      // This acts only if the SDK writes a failure, which a hook can cause after any outcome.
      if (endsAtOnce && !loop.hasFault) {
        endJob(context, this.rounds.cancellations === 0 ? failureHandler : undefined);
      }
    }
  }

  /** Replaces the SDK's `run`. */
  run<T>(name: string, action: () => T | Promise<T>, options?: object): RestatePromise<T> {
    const own = withValidTimes<RunOptions<T>>(options ?? {});
    const isBounded = (own.maxRetryAttempts ?? own.maxRetryDuration) === undefined;
    const serde = own.serde ?? codecsOf(this.#context).defaultSerde;
    const watch = this.rounds.branches.watch(name, serde === serdes.json);
    const once = async () => {
      watch?.noteRun();
      try {
        const value = await this.around(name, action);
        if (this.settings.retry) encodeStepResult(name, () => serde.serialize(value));
        return value;
      } catch (error) {
        const thrown = await this.#fail(error, name, isBounded);
        this.#hasProgress ||= isTerminal(this.#context, thrown);
        throw thrown;
      }
    };
    const marks = watch && { serde: watch.around(serdes.json as Serde<T>) };
    const promise = this.#context.run<T>(name, once, { ...own, ...marks });
    // If the SDK counts the attempts, no report has been final yet.
    if (this.settings.onError === undefined || !isBounded) return promise;
    return promise.map((value, failure) => {
      if (failure === undefined) return value as T;
      this.reported.add(failure);
      throw failure;
    });
  }

  async around<T>(step: string, action: () => T | Promise<T>): Promise<T> {
    let result = undefined as Promise<T> | undefined;
    const next = () => (result = (async () => action())());
    const { aroundStep } = this.settings;
    await (aroundStep ? aroundStep(next, { ...this.#names, step }) : next());
    if (result === undefined) throw new TypeError("aroundStep has not called next()");
    const value = await result;
    this.#hasProgress = true;
    return value;
  }

  async report(error: unknown, info: Pick<ErrorInfo, "step" | "attempt" | "isFinal">) {
    const { onError } = this.settings;
    if (onError === undefined || this.reported.has(error)) return;
    if (isStopped(this.#context, error, info.step)) return;
    await callHook(() => onError(error, { ...this.#names, ...info }), this.#context.request());
  }

  get #names() {
    const { id, target } = this.#context.request();
    return { invocationId: id, service: target.service, handler: target.handler };
  }

  #isFinal(error: unknown, isBounded: boolean): boolean {
    const isLast = this.attempt >= (this.settings.retry?.maxAttempts ?? Infinity);
    return isTerminal(this.#context, error) || (isBounded && isLast && !isPause(error));
  }

  /** Reports an error, and returns the one for the SDK. */
  async #fail(error: unknown, step: string | undefined, isBounded: boolean): Promise<unknown> {
    const { attempt, settings } = this;
    const isFinal = this.#isFinal(error, isBounded);
    await this.report(error, { step, attempt, isFinal });
    if (isTerminal(this.#context, error)) return error;
    withCauses(withValidDelay(error));
    if (settings.retry === undefined || !isBounded || isPause(error)) return error;
    const asked = error instanceof RetryableError ? error.retryAfter : undefined;
    const retryAfter = asked ?? backoffMs(intervalsOf(settings.retry), attempt - 1);
    const text = errorMessage(error);
    const thrown = isFinal ? new TerminalError(text) : new RetryableError(text, { retryAfter });
    return Object.assign(thrown, { stack: Object(error).stack });
  }
}

/**
 * Tells whether the code was stopped from outside, which is no error of its own. A step's timeout
 * counts only if it leaves the handler, since the steps that lose a race end with one too.
 */
function isStopped(context: Context, error: unknown, step: string | undefined): boolean {
  const { attemptCompletedSignal, attemptHeaders } = context.request();
  if (attemptCompletedSignal.aborted || attemptHeaders.has("stet-replay-check")) return true;
  return error instanceof CancelledError || (error instanceof TimeoutError && step !== undefined);
}
