import type { DeploymentId, InvocationId, IsDestroyed } from "#core/model/index";
import type { WorkCounts } from "./deployment-work.ts";
import type { AttemptToken, Invoker, InvokerHost, InvokerStatus } from "./invoker-contract.ts";
import type { StoredQueues } from "./stored-queues.ts";

/** An invoker as its owner sees it. */
export interface NodeInvoker extends Invoker {
  readonly stored: Pick<StoredQueues, "beginPass" | "wantsMore" | "endPass">;
  /** Whether it has the invocation in memory, or waits for its last report to be applied. */
  has(invocationId: InvocationId): boolean;
  /** The oldest report of the current attempt that was not applied yet is applied. */
  reportApplied(invocationId: InvocationId, token: AttemptToken): void;
  /** Bytes of reports wait for the log: less is read from deployments until `releaseReports`. */
  holdReports(bytes: number): void;
  releaseReports(bytes: number): void;
  /**
   * Invocations of a partition whose handlers do something here, or may: for the node that leads it
   * now. At most `BUSY_HANDLERS_MAX`.
   */
  busyHandlers(partitionId: number): readonly InvocationId[];
  /**
   * Asks the handlers that are at work, or under a rate or budget, to suspend. Resolves when they
   * have, or after the time that a handler gets to end. What they finish is not done again.
   */
  windDown(): Promise<void>;
  /**
   * Invocations that run or are about to, and neither say that they wait nor wait for a retry.
   *
   * @param asksToSuspend asks their handlers to suspend, which they do if all they do is to wait.
   *   One that is in a step is not asked, since it could then no longer be told of a timeout.
   */
  atWork(asksToSuspend: boolean): readonly KnownAttempt[];
  /** A partition has new rules, which may limit attempts that run. */
  reviewLimits(host: InvokerHost): void;
  /** When the next retry or timeout of an attempt is due, in monotonic time. */
  nextDeadlineMs(): number | undefined;
  /** Retries an attempt that has just failed at once, and counts it for no retry policy. */
  repeatAttempt(invocationId: InvocationId): void;
  /**
   * All invocations, or those of one partition, including those whose last report is not yet
   * applied. There may be very many, so the caller reads them bit by bit, and only once.
   */
  attempts(partitionId?: number): Iterable<KnownAttempt>;
  /** Forgets the failures of destroyed scopes, and has their invocations end without a backoff. */
  forgetContents(isDestroyed: IsDestroyed): void;
  /** What runs and what waits, now. */
  statistics(): InvokerStatistics;
  /** The same by deployment. It visits all but the parked invocations, so it is for scrapes. */
  work(): Promise<ReadonlyMap<DeploymentId, WorkCounts>>;
  /** Drops all invocations and timers. */
  close(): void;
}

export interface KnownAttempt {
  readonly invocationId: InvocationId;
  readonly partitionId: number;
  status(): InvokerStatus;
}

export interface InvokerStatistics {
  /** Invocations that run, wait for a slot, or wait for a retry. */
  readonly invocations: number;
  /** Attempts that wait for a slot. */
  readonly waiting: number;
  readonly concurrentAttemptsMax: number;
  /** Bytes of incomplete messages and of reports that are not applied. */
  readonly heldBytes: number;
  readonly memoryBytesMax: number;
}
