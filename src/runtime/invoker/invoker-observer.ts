import type { FailureCause } from "#core/journal/index";
import type {
  AttemptFailure,
  DeploymentId,
  InvocationId,
  InvocationTarget,
} from "#core/model/index";

/** The outcome of an attempt, as metrics count it. */
export type AttemptResult = "completed" | "suspended" | "failed";

/** The action that follows a failed attempt. */
export type FailureAction = "retry" | "pause" | "kill";

/** The protocol mode in which the invoker talks to a deployment. */
export type AttemptMode = "bidi-stream" | "request-response";

export interface FinishedAttempt {
  readonly result: AttemptResult;
  readonly durationMs: number;
  /** The failure may be retried. */
  readonly isTransient: boolean;
  /** Set if the call has lost its worker again. It counts the losses. */
  readonly losses?: number | undefined;
  /** True if a timeout of a proxy or host may have ended the attempt. */
  readonly isCutOff?: boolean | undefined;
  readonly invocationId: InvocationId;
  readonly deploymentId: DeploymentId | undefined;
  /** Number of the attempt since the invoker received the invocation, from 1. */
  readonly attempt: number;
  /** The cause, if the attempt failed. */
  readonly cause: AttemptFailure | undefined;
}

export interface StartedReplay {
  readonly invocationId: InvocationId;
  readonly target: InvocationTarget;
  readonly entryCount: number;
  readonly bytes: number;
  readonly isLambda: boolean;
}

/** Receives the invoker's events, for metrics. Callbacks must be cheap and must not throw. */
export interface InvokerObserver {
  /** Called when a partition hands an invocation to the invoker. */
  onEnqueued?(partitionId: number): void;
  onSlotAcquired?(): void;
  onSlotReleased?(): void;
  onAttemptStarted?(partitionId: number): void;
  /** Called when an attempt begins to replay a long journal. */
  onReplay?(replay: StartedReplay): void;
  onAttemptFinished?(partitionId: number, attempt: FinishedAttempt): void;
  /**
   * Called when an attempt has progressed beyond the point at which the previous attempt failed.
   */
  onRecovered?(invocationId: InvocationId, deploymentId: DeploymentId | undefined): void;
  /** The invocation has ended, suspended, paused or was aborted. A stored retry has not left. */
  onLeft?(invocationId: InvocationId): void;
  /** This node no longer leads the partition, so its stored retries have left too. */
  onPartitionLeft?(partitionId: number): void;
  /** Called when running steps lose their attempt, so that they will run again. */
  onStepsCutOff?(count: number, cause: FailureCause): void;
  onResponseHead?(status: number, mode: AttemptMode): void;
  onBytesSent?(bytes: number, mode: AttemptMode): void;
  onBytesReceived?(bytes: number, mode: AttemptMode): void;
  /**
   * Called when an object's state does not fit into an attempt's Start message, so that the handler
   * reads the rest lazily.
   */
  onEagerStateTruncated?(): void;
}
