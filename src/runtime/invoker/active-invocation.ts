import type {
  AttemptEvent,
  AttemptFailure,
  ContentOwner,
  DeploymentId,
  Future,
  InvocationId,
  InvocationTarget,
} from "#core/model/index";
import type { RetryPolicy } from "#runtime/schema/index";
import type { AttemptStream } from "./attempt-stream.ts";
import type { AttemptTrace } from "./attempt-tracer.ts";
import { type Deadline, NOT_SCHEDULED } from "./deadlines.ts";
import type { InvocationLimits } from "./invocation-limits.ts";
import type { AttemptToken, Handover, InvokerHost, InvokerStatus } from "./invoker-contract.ts";
import type { AfterFailure, AttemptResult } from "./invoker-observer.ts";
import type { Line } from "./line.ts";
import type { Waiting } from "./quota.ts";
import type { Trial } from "./release-trial.ts";
import { DEFAULT_RETRY_POLICY } from "./retry-policy.ts";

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
 * | `starting`    | has a slot, reads journal and state                | `running`, `recording`  |
 * | `running`     | has a slot and a stream                            | `recording`, `over`     |
 * | `recording`   | the failure is being stored                        | `backing-off`           |
 * | `backing-off` | waits for the time of the retry, or is held back   | `following`             |
 * | `over`        | its last report is made, or it was aborted         |                         |
 *
 * `ParkedInvocations` may replace one that backs off by a row, which must hold what outlasts an
 * attempt.
 */
export class ActiveInvocation implements Deadline, Waiting {
  readonly #driver: ActiveInvocationDriver;
  readonly host: InvokerHost;
  readonly invocationId: InvocationId;
  readonly token: AttemptToken;
  readonly target: InvocationTarget;
  readonly pinnedId: DeploymentId | undefined;
  owner: ContentOwner;
  phase: "following" | "ready" | "starting" | "running" | "recording" | "backing-off" | "over" =
    "following";
  /** What it was doing when it came to its end. */
  #lastPhase: InvokerStatus["phase"] | undefined;
  #hidesFailures = false;
  /** Reports that its partition has not said to be applied. */
  unappliedReports = 0;

  /** Attempts so far, the current one included. */
  attemptCount = 0;
  /** Failed attempts that count against the retry policy. */
  budgetUsed = 0;
  /** Failed attempts since something was stored. */
  failuresSinceEntry = 0;
  /** From a failed attempt until one gets further. */
  isFailing = false;
  /** Start of the first of these attempts. */
  failingSinceMs: number | undefined;
  retryPolicy: RetryPolicy = DEFAULT_RETRY_POLICY;
  /** The version of the registry with which the last attempt was planned. */
  schemaVersion = 0;
  /** When the last attempt found its deployment down, in monotonic time; undefined otherwise. */
  unreachableAtMs: number | undefined;
  /** When the retry was due before which the current attempt was started early. */
  skippedRetryAtMs: number | undefined;

  /** Undefined unless it is under a limit. */
  limits: InvocationLimits | undefined;
  /** Its last failure has left it the slots of its limits, since the retry was to come soon. */
  keepsLimitSlots = false;
  /** The stream whose calls wait in `pendingCalls` although it is open; see `late-grants.ts`. */
  heldStream: AttemptStream | undefined;

  /** Entries that the current attempt began with. */
  journalLength = 0;
  /** True while it waits before its first attempt; see `RepeatedSuspensions`. */
  isHeldBack = false;

  stream: AttemptStream | undefined;
  /** Of the current attempt, if the node exports traces. */
  trace: AttemptTrace | undefined;
  /** Of the current attempt, if a release compares it. */
  trial: Trial | undefined;
  /** The trace context of the last attempt, for the deployment and the log. */
  traceParent: string | undefined;
  /** When it began to wait for a slot; only set if the node exports traces. */
  readyAtMs = 0;
  lastStartAtMs: number | undefined;
  startedAtMs = 0;
  nextRetryAtMs: number | undefined;
  lastDeploymentId: DeploymentId | undefined;
  lastServer: string | undefined;
  lastFailure: AttemptFailure | undefined;
  lastAwaitingOn: Future | undefined;
  earlierRaces: Future | undefined;
  /** Calls that arrived while the journal was being read, to be repeated on the stream. */
  pendingCalls: ((stream: AttemptStream) => void)[] = [];

  // Fields of `Deadline`, written by `Deadlines`.
  dueMs = 0;
  heapIndex = NOT_SCHEDULED;

  // Fields of `Waiting`, written by `Quota` and `Outages`.
  line: Line<Waiting> | undefined = undefined;
  before: Waiting | undefined = undefined;
  behind: Waiting | undefined = undefined;

  constructor(driver: ActiveInvocationDriver, host: InvokerHost, handover: Handover) {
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

  /** Called by `Quota`. */
  start(): void {
    this.#driver.startAttempt(this);
  }

  /** Called by `Deadlines` when the retry is due. */
  fire(): void {
    this.#driver.onRetryDue(this);
  }

  report(events: readonly AttemptEvent[]): void {
    this.unappliedReports++;
    this.host.report(this.invocationId, this.token, events, this.owner);
  }

  /** The key of its contents was destroyed: what its handler says is no longer shown. */
  forgetContents(): void {
    this.#hidesFailures = true;
    this.lastFailure = undefined;
  }

  /** Ends it; `status` goes on showing what it did last. */
  end(): void {
    this.#lastPhase = this.#printedPhase();
    this.phase = "over";
  }

  /** Shows what the handler has sent to the trace and the trial of the attempt. */
  noteEvents(events: AttemptEvent[]): void {
    this.trace?.note(events);
    this.trial?.note(events);
  }

  noteEnd(result: AttemptResult | "abandoned", cause?: AttemptFailure, next?: AfterFailure): void {
    this.trace?.end(result, cause);
    this.trace = undefined;
    const sinceMs = (this.isFailing ? this.failingSinceMs : this.lastStartAtMs) ?? 0;
    this.trial?.end(result, next && { next, sinceMs });
    this.trial = undefined;
  }

  get holdsSlot(): boolean {
    return this.phase === "starting" || this.phase === "running";
  }

  /** What introspection shows. */
  status(): InvokerStatus {
    return {
      phase: this.#lastPhase ?? this.#printedPhase(),
      retryCount: this.attemptCount,
      lastStartAtMs: this.lastStartAtMs,
      nextRetryAtMs: this.nextRetryAtMs,
      lastAttemptDeploymentId: this.lastDeploymentId,
      lastAttemptServer: this.stream?.server ?? this.lastServer,
      lastFailure: this.#hidesFailures ? undefined : this.lastFailure,
      lastAwaitingOn: this.stream?.awaitingOn ?? this.lastAwaitingOn,
      earlierRaces: this.earlierRaces,
      isFailing: this.isFailing ? true : undefined,
      failingSinceMs: this.isFailing ? this.failingSinceMs : undefined,
    };
  }

  #printedPhase(): InvokerStatus["phase"] {
    if (this.holdsSlot) return "running";
    // A new leader has seen no failure of it.
    if (this.limits?.isAsking === true && this.lastFailure === undefined) return "ready";
    return this.phase === "ready" || this.phase === "following" ? "ready" : "backing-off";
  }
}
