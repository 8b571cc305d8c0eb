import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { LogFields, Logger } from "#base/logger";
import {
  type AttemptFailure,
  type DeploymentId,
  type InvocationId,
  traceIdIn,
} from "#core/model/index";

export interface LoggedFailure {
  readonly invocationId: InvocationId;
  readonly deploymentId: DeploymentId | undefined;
  /** Number of the attempt since the invoker received the invocation, from 1. */
  readonly attempt: number;
  readonly traceParent?: string | undefined;
  readonly cause: AttemptFailure;
  /** The next action: a retry after this time, or pause or kill if the policy is exhausted. */
  readonly next: { readonly retryInMs: number } | "pause" | "kill";
  /** True if the previous attempt failed with the same code. */
  readonly isRepeated: boolean;
}

/** Failures of one deployment with one error code, in the current period. */
interface Group {
  readonly deploymentId: DeploymentId | undefined;
  readonly code: string | undefined;
  /** Lines that were written in full. */
  lineCount: number;
  /** Failures that were only counted. */
  countedFailures: number;
  countedGivenUp: number;
  last: LoggedFailure | undefined;
}

/** Length of the period over which failures are summarised. */
const PERIOD_MS = 10_000;
/**
 * Failures per deployment and error code that are logged in full in one period. Further ones are
 * only counted.
 */
const LINES_PER_PERIOD_MAX = 5;
/**
 * Maximum of combinations of deployment and error code per period. Further failures are counted
 * together as `OTHER`.
 */
const GROUPS_MAX = 256;
const OTHER = "other";

/**
 * Logs failed attempts without flooding the log. An invocation's first failure is logged in full.
 * Repetitions are only counted, in one line per deployment and code every ten seconds. So a
 * deployment that is down costs a few lines per period, however many invocations fail.
 */
export class FailureLog {
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #groups = new Map<string, Group>();
  #periodStartMs = 0;
  #periodEnd: ScheduledCall | undefined;

  constructor(logger: Logger, clock: Clock, scheduler: Scheduler) {
    this.#logger = logger;
    this.#clock = clock;
    this.#scheduler = scheduler;
  }

  /** Logs a failure, or counts it. */
  note(failure: LoggedFailure): void {
    const group = this.#groupOf(failure);
    const isNoteworthy = !failure.isRepeated || typeof failure.next === "string";
    if (isNoteworthy && group.lineCount < LINES_PER_PERIOD_MAX) {
      group.lineCount++;
      this.#logger.warn(headline(failure), fieldsOf(failure));
      return;
    }
    group.countedFailures++;
    if (typeof failure.next === "string") group.countedGivenUp++;
    group.last = failure;
  }

  /** Logs the pending summaries, and stops the timer. */
  close(): void {
    this.#periodEnd?.cancel();
    this.#periodEnd = undefined;
    this.#summarise();
    this.#groups.clear();
  }

  #groupOf({ deploymentId, cause }: LoggedFailure): Group {
    const code = cause.documentedCode;
    const key = `${deploymentId ?? ""} ${code ?? ""}`;
    const known = this.#groups.get(key) ?? (this.#isFull ? this.#groups.get(OTHER) : undefined);
    if (known !== undefined) return known;
    const isOther = this.#isFull;
    const group: Group = {
      deploymentId: isOther ? undefined : deploymentId,
      code: isOther ? undefined : code,
      lineCount: 0,
      countedFailures: 0,
      countedGivenUp: 0,
      last: undefined,
    };
    this.#groups.set(isOther ? OTHER : key, group);
    this.#startPeriod();
    return group;
  }

  get #isFull(): boolean {
    return this.#groups.size >= GROUPS_MAX;
  }

  #startPeriod(): void {
    if (this.#periodEnd !== undefined) return;
    this.#periodStartMs = this.#clock.monotonicMs();
    this.#periodEnd = this.#scheduler.after(PERIOD_MS, () => {
      this.#periodEnd = undefined;
      this.#summarise();
      this.#startNextPeriod();
    });
  }

  /** Drops the groups that counted no failure. The timer stops when no group is left. */
  #startNextPeriod(): void {
    for (const [key, group] of this.#groups) {
      if (group.countedFailures === 0) this.#groups.delete(key);
      group.lineCount = 0;
      group.countedFailures = 0;
      group.countedGivenUp = 0;
      group.last = undefined;
    }
    if (this.#groups.size > 0) this.#startPeriod();
  }

  #summarise(): void {
    const periodMs = Math.round(this.#clock.monotonicMs() - this.#periodStartMs);
    for (const {
      deploymentId,
      code,
      countedFailures,
      countedGivenUp,
      last,
    } of this.#groups.values()) {
      if (last === undefined) continue;
      this.#logger.warn("Attempts keep failing", {
        failures: countedFailures,
        ...(countedGivenUp === 0 ? {} : { givenUp: countedGivenUp }),
        periodMs,
        deploymentId,
        errorCode: code,
        lastInvocationId: last.invocationId,
        ...(last.traceParent !== undefined && { traceId: traceIdIn(last.traceParent) }),
        lastAttempt: last.attempt,
        failure: last.cause.failure.message,
      });
    }
  }
}

function headline({ next }: LoggedFailure): string {
  if (next === "pause") return "Attempt failed, and the invocation is paused: no retries are left";
  if (next === "kill") return "Attempt failed, and so does the invocation: no retries are left";
  return "Attempt failed; retrying";
}

function fieldsOf(failure: LoggedFailure): LogFields {
  const { invocationId, deploymentId, attempt, cause, next, traceParent } = failure;
  return {
    invocationId,
    ...(traceParent !== undefined && { traceId: traceIdIn(traceParent) }),
    attempt,
    ...(typeof next === "string" ? {} : { retryInMs: next.retryInMs }),
    deploymentId,
    errorCode: cause.documentedCode,
    failureCode: cause.failure.code,
    failure: cause.failure.message,
  };
}
