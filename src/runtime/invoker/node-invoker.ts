import type { NamedQueue } from "#base/watched-queue";
import type { DeploymentId, InvocationId, IsScopeKeyDestroyed } from "#core/model/index";
import type { AttemptStream } from "./execution/attempt-stream.ts";
import type { CarriedStreamsView } from "./execution/carried-streams.ts";
import type { AwaitPeers, WindDown } from "./execution/wind-down.ts";
import type {
  HandoverToken,
  InvocationAttemptStatus,
  Invoker,
  InvokerHost,
} from "./invoker-contract.ts";
import type { WorkCounts } from "./queues/deployment-work.ts";
import type { StoredQueues } from "./queues/stored-queues.ts";
import type { RetryQueues } from "./retries/retry-queues.ts";

/** The invoker's full interface, for the node that owns it. */
export interface NodeInvoker extends Invoker {
  readonly stored: Pick<
    StoredQueues,
    "beginPass" | "wantsMore" | "endPass" | "hasNewQueue" | "setReader" | "wake" | "isOwnGrant"
  >;
  readonly retries: Pick<RetryQueues, "offer" | "remove" | "reviewWaiting" | "outages">;
  /** The queues in which attempts wait for a slot or for memory. */
  readonly queues: readonly NamedQueue[];
  /**
   * Whether the invoker has the invocation in memory, or waits for its last report to be applied.
   */
  has(invocationId: InvocationId): boolean;
  /**
   * Notes that the partition has applied the oldest pending batch of events that the invoker
   * reported for this invocation.
   */
  reportApplied(invocationId: InvocationId, token: HandoverToken): void;
  /**
   * Counts the bytes of reported events that wait to be written to the log against the invoker's
   * memory. The invoker reads less from deployments until `releaseReports` frees them.
   */
  holdReports(bytes: number): void;
  releaseReports(bytes: number): void;
  /**
   * Returns the invocations of a partition whose handlers may still be working for this node, to be
   * passed to the new leader. At most `BUSY_HANDLERS_MAX`.
   */
  busyHandlers(partitionId: number): readonly InvocationId[];
  /** Returns the open stream of an invocation's attempt, which may be a carried one. */
  streamOf(invocationId: InvocationId): AttemptStream | undefined;
  readonly carried: CarriedStreamsView;
  readonly stopping: Pick<WindDown, "busy" | "cutOffSteps">;
  /** Ends an attempt that has outlived its leadership. */
  cutOff(invocationId: InvocationId): void;
  /**
   * Lets the running steps finish before the node stops, and starts few further attempts. Resolves
   * when their handlers have suspended or ended, or after `timeoutMs`: five seconds by default.
   */
  windDown(timeoutMs?: number, awaitPeers?: AwaitPeers): Promise<void>;
  /**
   * Returns the invocations that are running or about to run. Omits those whose handler waits
   * with an open request, and those that back off.
   * @param asksToSuspend also asks their handlers to suspend, which only waiting handlers do. A
   *   handler in a step is not asked, since it could then no longer be notified of a timeout.
   */
  atWork(asksToSuspend: boolean): readonly TrackedInvocation[];
  /**
   * Follows a change of a partition's rules or format. Running attempts that are now under a limit
   * can then be preempted, and long back-offs that can now be stored leave the memory.
   */
  review(host: InvokerHost): void;
  /** Returns the monotonic time at which the next retry or timeout is due. */
  nextDeadlineMs(): number | undefined;
  /** Returns the time of the next retry, in memory or in the store. It is infinite without one. */
  nextRetryAtMs(): number;
  /** Has the running attempt retried immediately if it fails, without counting that failure. */
  repeatAttempt(invocationId: InvocationId): void;
  /**
   * Returns all invocations, or those of one partition, including those whose last report is not
   * applied yet. There may be very many, so the caller iterates in batches, and only once.
   */
  attempts(partitionId?: number): Iterable<TrackedInvocation>;
  /**
   * Drops the failure details of invocations whose scope's encryption key was destroyed, and lets
   * them end without backoff.
   */
  forgetContents(isDestroyed: IsScopeKeyDestroyed): void;
  /** Returns the current counts of running and waiting invocations. */
  statistics(): InvokerStatistics;
  /**
   * Counts invocations by deployment and state. It visits all that are in memory, so it is meant
   * only for metric scrapes.
   */
  work(): Promise<ReadonlyMap<DeploymentId, WorkCounts>>;
  /** Drops all invocations and timers. */
  close(): void;
}

export interface TrackedInvocation {
  readonly invocationId: InvocationId;
  readonly partitionId: number;
  status(): InvocationAttemptStatus;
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
