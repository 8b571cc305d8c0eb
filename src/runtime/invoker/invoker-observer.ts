import type { AttemptFailure, DeploymentId, InvocationId } from "#core/model/index";

/** How an attempt ended, as counted. */
export type AttemptResult = "completed" | "suspended" | "failed";

/** What becomes of an invocation whose attempt has failed. */
export type AfterFailure = "retry" | "pause" | "kill";

/** How a deployment is spoken to. */
export type AttemptMode = "bidi-stream" | "request-response";

export interface FinishedAttempt {
  readonly result: AttemptResult;
  readonly durationMs: number;
  /** The failure may be retried. */
  readonly isTransient: boolean;
  readonly invocationId: InvocationId;
  readonly deploymentId: DeploymentId | undefined;
  /** Number of the attempt since the handover, from 1. */
  readonly attempt: number;
  /** What went wrong, if the attempt failed and the invocation may go on. */
  readonly cause: AttemptFailure | undefined;
}

/** What the invoker tells about its work, for metrics. Callbacks must be cheap and not throw. */
export interface InvokerObserver {
  /** An invocation was handed over. */
  onEnqueued?(partitionId: number): void;
  onSlotAcquired?(): void;
  onSlotReleased?(): void;
  onAttemptStarted?(partitionId: number): void;
  onAttemptFinished?(partitionId: number, attempt: FinishedAttempt): void;
  /** A retry counts as failed without a request, since its deployment takes no connections. */
  onFailureShared?(partitionId: number): void;
  /** An attempt has got further than the failed one before it. */
  onRecovered?(invocationId: InvocationId, deploymentId: DeploymentId | undefined): void;
  /** No attempt follows: it has ended, waits, or was taken away. */
  onLeft?(invocationId: InvocationId): void;
  onResponseHead?(status: number, mode: AttemptMode): void;
  onBytesSent?(bytes: number, mode: AttemptMode): void;
  onBytesReceived?(bytes: number, mode: AttemptMode): void;
  /** State did not fit into Start. */
  onEagerStateTruncated?(): void;
}
