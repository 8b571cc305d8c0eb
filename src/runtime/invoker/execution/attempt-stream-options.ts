import type { Clock } from "#base/clock";
import type { AttemptEvent, DeploymentId, InvocationId } from "#core/model/index";
import type { Attempt, AttemptAction, AttemptOutcome } from "../attempt/attempt.ts";
import type { Deadlines } from "../deadlines.ts";
import type { AttemptMode, InvokerObserver } from "../invoker-observer.ts";
import type { IntrusiveQueue } from "../queues/intrusive-queue.ts";
import type { InvokerLimits } from "../resource-limits.ts";
import type { AttemptStream } from "./attempt-stream.ts";
import type { CrashSuspects } from "./crash-suspects.ts";
import type { MemoryBudget } from "./memory-budget.ts";
import type { ReplayMemory } from "./replay-memory.ts";

/** Receives the events of a stream, at most once per received chunk. */
export interface AttemptOwner {
  /** Delivers events in stream order. If `outcome` is set, the attempt is over. */
  onProgress(
    stream: AttemptStream,
    events: AttemptEvent[],
    outcome: AttemptOutcome | undefined,
  ): void;
  /** Called when the handler reports what it awaits, which may differ from before. */
  onAwaiting(stream: AttemptStream): void;
}

/** The dependencies that all streams of an invoker share. */
export interface AttemptStreamDependencies {
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly limits: InvokerLimits;
  readonly memory: MemoryBudget;
  readonly replays: ReplayMemory;
  /** Records which invocation's large message is being read, in case it crashes the process. */
  readonly suspects: CrashSuspects | undefined;
  readonly observer: InvokerObserver;
  /** Streams whose handlers can be asked to suspend, longest idle first. */
  readonly silent: IntrusiveQueue<AttemptStream>;
  /** True if the owner calls `onReportApplied` for each report, which enables backpressure. */
  readonly countsAppliedReports: boolean;
  readonly hidesMessages: boolean;
  /** Called for the head of each response that is no gateway error. */
  onResponse(attempt: AttemptStreamOptions): void;
}

export interface AttemptStreamOptions {
  readonly owner: AttemptOwner;
  readonly attempt: Attempt;
  readonly invocationId: InvocationId;
  /** The attempt's number, as its request has it. */
  readonly number: number;
  /** The monotonic time at which the attempt began. */
  readonly startedAtMs: number;
  readonly deploymentId: DeploymentId;
  readonly inactivityTimeoutMs: number;
  /** The protocol mode, used only for metrics. */
  readonly mode: AttemptMode;
}

/** A command that waits for the result of a lookup. */
export type HeldCommand = Extract<AttemptAction, { readonly kind: "look-up" }> & {
  /** Data that arrived after the command. Reading is paused, so there is little of it. */
  readonly chunks: Uint8Array[];
  isLookupStarted: boolean;
  /** True if the response ended while the command was held. */
  isLast: boolean;
};
