import type {
  AttemptEvent,
  AttemptFailure,
  DeploymentId,
  EncryptionContext,
  Future,
  InvocationId,
  InvocationTarget,
  StoredRetry,
} from "#core/model/index";
import { retryInPresent } from "#core/state-machine/commands/rewind-times";
import type { RetryPolicy } from "#runtime/schema/index";
import { type Deadline, NOT_SCHEDULED } from "./deadlines.ts";
import type { AttemptStream } from "./execution/attempt-stream.ts";
import type { AttemptTrace } from "./execution/attempt-tracer.ts";
import type { ReleaseTrial } from "./execution/release-trial.ts";
import type { BudgetShare } from "./execution/shared-budget.ts";
import type {
  HandoverToken,
  InvocationAttemptStatus,
  InvocationHandover,
  InvokerHost,
} from "./invoker-contract.ts";
import type { AttemptResult, FailureAction } from "./invoker-observer.ts";
import type { InvocationLimits } from "./limits/invocation-limits.ts";
import type { IntrusiveQueue } from "./queues/intrusive-queue.ts";
import type { AppSlots, SlotWaiter } from "./queues/slot-quota.ts";
import { DEFAULT_RETRY_POLICY } from "./retries/retry-policy.ts";
import type { RetryQueue } from "./retries/retry-queue.ts";

const NO_RETRY: StoredRetry = {
  attemptCount: 0,
  budgetUsed: 0,
  failuresSinceEntry: 0,
  rejectionCount: 0,
  failingSinceMs: 0,
  lastStartAtMs: 0,
  deploymentId: undefined,
  server: undefined,
  dueAtMs: undefined,
  cause: undefined,
  skipped: undefined,
  isQueued: false,
};

export interface ActiveInvocationDriver {
  startAttempt(active: ActiveInvocation): void;
  onRetryDue(active: ActiveInvocation): void;
}

/**
 * An invocation in the invoker, with all its attempts until it suspends, ends or pauses.
 *
 * | phase         | meaning                                            | leaves to               |
 * |---------------|----------------------------------------------------|-------------------------|
 * | `following`   | waits until the handler before it has ended        | `ready`                 |
 * | `ready`       | waits for a slot                                   | `starting`              |
 * | `starting`    | has a slot, waits for memory, reads its input      | `running`, `recording`  |
 * | `running`     | has a slot and a stream                            | `recording`, `over`     |
 * | `recording`   | the failure is being stored                        | `backing-off`           |
 * | `backing-off` | waits for the time of the retry, or is held back   | `following`             |
 * | `over`        | its last report is made, or it was aborted         |                         |
 *
 * A long back-off ends the object too. Its partition stores `retry`.
 */
export class ActiveInvocation implements Deadline, SlotWaiter {
  readonly #driver: ActiveInvocationDriver;
  readonly host: InvokerHost;
  readonly invocationId: InvocationId;
  readonly token: HandoverToken;
  readonly target: InvocationTarget;
  pinnedId: DeploymentId | undefined;
  owner: EncryptionContext;
  phase: "following" | "ready" | "starting" | "running" | "recording" | "backing-off" | "over" =
    "following";
  /** The phase that `status` showed when the invocation ended. */
  #lastPhase: InvocationAttemptStatus["phase"] | undefined;
  #hidesFailures = false;
  /** Number of event reports sent to the partition that it has not yet confirmed as applied. */
  unappliedReports = 0;

  /** Attempts so far, the current one included. */
  attemptCount = 0;
  #retry = NO_RETRY;
  /** True from a failed attempt until a later attempt gets past the point of that failure. */
  isFailing = false;
  retryPolicy: RetryPolicy = DEFAULT_RETRY_POLICY;
  /** True if the last back-off was long, and an unfinished upgrade has kept it in memory. */
  hasUnstoredRetry = false;
  /** True if a test has cut this attempt's connection, so that its failure does not count. */
  isInterrupted = false;
  /** The queue in which the invocation backs off, and the one that has started this attempt. */
  heldIn: RetryQueue | undefined;
  retriedFrom: RetryQueue | undefined;
  /** The monotonic time of a retry's first message that was no failure, for `RetryWindow`. */
  answeredAtMs: number | undefined;

  /** The slots of an app, if the invocation holds or awaits one of those. */
  app: AppSlots | undefined;
  /** Flow control state. Undefined unless the invocation is under a limit. */
  limits: InvocationLimits | undefined;
  /**
   * The open stream, if operations on it are being held back in `pendingCalls` until this node has
   * confirmed that it is still the leader; see `confirm-lead.ts`.
   */
  heldStream: AttemptStream | undefined;
  /** The process had stalled this often when the current attempt began. */
  stallsAtStart: number | undefined;

  /** Number of journal entries when the current attempt began. */
  journalLength = 0;
  /**
   * True while the first attempt is delayed, as for an invocation that keeps suspending without
   * progress; see `RepeatedSuspensions`.
   */
  isHeldBack = false;

  /** The memory that a starting attempt holds or waits for. */
  memory: BudgetShare | undefined;
  stream: AttemptStream | undefined;
  /** The trace of the current attempt, if the node exports traces. */
  trace: AttemptTrace | undefined;
  /**
   * Records the current attempt's outcome for a gradual release (canary). Undefined if no release
   * counts the attempt.
   */
  trial: ReleaseTrial | undefined;
  /** The trace context of the last attempt, for the deployment and the log. */
  traceParent: string | undefined;
  /** The time at which the wait for a slot began. Only set if the node exports traces. */
  readyAtMs = 0;
  lastStartAtMs: number | undefined;
  startedAtMs = 0;
  nextRetryAtMs: number | undefined;
  lastDeploymentId: DeploymentId | undefined;
  lastServer: string | undefined;
  lastAwaitingOn: Future | undefined;
  /** Operations that arrived while the journal was being read, to run once the stream is open. */
  pendingCalls: ((stream: AttemptStream) => void)[] = [];

  // This object's entry in the invoker's timer heap. Only `Deadlines` writes these fields.
  dueMs = 0;
  heapIndex = NOT_SCHEDULED;

  // This object's links in a queue of waiting invocations. Only `SlotQuota` and `RetryQueues`
  // write these fields.
  line: IntrusiveQueue<SlotWaiter> | undefined = undefined;
  before: SlotWaiter | undefined = undefined;
  behind: SlotWaiter | undefined = undefined;

  constructor(driver: ActiveInvocationDriver, host: InvokerHost, handover: InvocationHandover) {
    this.#driver = driver;
    this.host = host;
    this.invocationId = handover.invocationId;
    this.token = handover.token;
    this.target = handover.target;
    this.pinnedId = handover.pinnedId;
    this.owner = handover.target;
  }

  get service(): string {
    return this.target.service;
  }

  get partitionId(): number {
    return this.host.partitionId;
  }

  /** The counts and the plan that the last failure has left. */
  get retry(): StoredRetry {
    return this.#retry;
  }

  get lastFailure(): AttemptFailure | undefined {
    return this.#retry.cause;
  }

  /** Continues from a stored retry. Returns true if the invocation has to back off first. */
  restoreRetry({ retry: stored, grant, renewedFrom }: InvocationHandover, nowMs: number): boolean {
    if (stored === undefined) return false;
    const retry = retryInPresent(stored, nowMs);
    this.#retry = retry;
    this.attemptCount = retry.attemptCount;
    this.lastStartAtMs = retry.lastStartAtMs;
    this.lastDeploymentId = retry.deploymentId;
    this.lastServer = retry.server;
    this.isFailing = retry.dueAtMs !== undefined;
    if ((retry.dueAtMs ?? 0) <= nowMs || (grant ?? renewedFrom) !== undefined) return false;
    this.nextRetryAtMs = retry.dueAtMs;
    return true;
  }

  /** Returns the retry with the facts of the attempt that has just failed. */
  retryOfAttempt(): StoredRetry {
    const lastStartAtMs = Math.floor(this.lastStartAtMs ?? 0);
    return {
      ...this.#retry,
      attemptCount: this.attemptCount,
      lastStartAtMs,
      deploymentId: this.lastDeploymentId,
      server: this.lastServer,
      failingSinceMs: this.isFailing ? this.#retry.failingSinceMs : lastStartAtMs,
      rejectionCount: this.isFailing ? this.#retry.rejectionCount : 0,
      dueAtMs: undefined,
    };
  }

  noteFailure(retry: StoredRetry): void {
    this.#retry = retry;
    this.isFailing = true;
    this.isInterrupted = false;
    this.nextRetryAtMs = retry.dueAtMs;
  }

  /** The results of steps also change the number of back-off errors in a row. */
  noteRejections(rejectionCount: number): void {
    if (rejectionCount !== this.#retry.rejectionCount)
      this.#retry = { ...this.#retry, rejectionCount };
  }

  /** Starts an attempt. `SlotQuota` calls this when it grants the invocation a concurrency slot. */
  start(): void {
    this.#driver.startAttempt(this);
  }

  /** Notifies the invoker that the invocation's retry is due. `Deadlines` calls this. */
  fire(): void {
    this.#driver.onRetryDue(this);
  }

  /**
   * Runs an operation on the attempt's stream, or buffers it if the stream is held back or about to
   * open.
   */
  onStream(call: (stream: AttemptStream) => void): void {
    const { stream } = this;
    if (stream === undefined && this.phase !== "starting") return;
    if (stream !== undefined && stream !== this.heldStream) call(stream);
    // Buffer the operation, unless the attempt still waits for memory: it then reads the journal
    // later, and finds all notifications there.
    else if (this.memory?.granted === undefined) this.pendingCalls.push(call);
  }

  freeMemory(): void {
    this.memory?.free();
    this.memory = undefined;
  }

  /** Drops the buffered stream operations and frees the reserved memory, when an attempt ends. */
  leaveAttempt(): void {
    this.pendingCalls = [];
    this.freeMemory();
  }

  report(events: readonly AttemptEvent[]): void {
    this.unappliedReports++;
    this.host.report(this.invocationId, this.token, events, this.owner);
  }

  /** Hides the handler's failures, since the encryption key of the invocation was destroyed. */
  forgetContents(): void {
    this.#hidesFailures = true;
    this.#retry = { ...this.#retry, cause: undefined };
  }

  /** Ends the invocation. `status` keeps showing its last phase. */
  end(): void {
    this.#lastPhase = this.#printedPhase();
    this.phase = "over";
  }

  /**
   * Notes the pinned deployment. Passes the handler's events to the attempt's trace, and to the
   * gradual release that counts the attempt.
   */
  noteEvents(events: AttemptEvent[]): void {
    const first = events[0];
    if (first?.kind === "pin") this.pinnedId = first.deploymentId;
    this.trace?.note(events);
    this.trial?.note(events);
  }

  noteEnd(result: AttemptResult | "abandoned", cause?: AttemptFailure, next?: FailureAction): void {
    this.trace?.end(result, cause);
    this.trace = undefined;
    const sinceMs = (this.isFailing ? this.#retry.failingSinceMs : this.lastStartAtMs) ?? 0;
    this.trial?.end(result, next && { next, sinceMs });
    this.trial = undefined;
  }

  get holdsSlot(): boolean {
    return this.phase === "starting" || this.phase === "running";
  }

  /** Returns the status that introspection shows. */
  status(): InvocationAttemptStatus {
    return {
      phase: this.#lastPhase ?? this.#printedPhase(),
      retryCount: this.attemptCount,
      lastStartAtMs: this.lastStartAtMs,
      nextRetryAtMs: this.nextRetryAtMs,
      lastAttemptDeploymentId: this.lastDeploymentId,
      lastAttemptServer: this.stream?.server ?? this.lastServer,
      lastFailure: this.#hidesFailures ? undefined : this.lastFailure,
      lastAwaitingOn: this.stream?.awaitingOn ?? this.lastAwaitingOn,
      isFailing: this.isFailing ? true : undefined,
      failingSinceMs: this.isFailing ? this.#retry.failingSinceMs : undefined,
    };
  }

  #printedPhase(): InvocationAttemptStatus["phase"] {
    if (this.holdsSlot) return "running";
    // Show `ready` rather than `backing-off` if the invocation waits for its flow-control limits
    // but has no known failure, as after a leader change.
    if (this.limits?.isAsking === true && this.lastFailure === undefined) return "ready";
    return this.phase === "ready" || this.phase === "following" ? "ready" : "backing-off";
  }
}
