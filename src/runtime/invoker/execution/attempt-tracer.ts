import type { AttemptEvent, AttemptFailure, InvocationId, JournalEntry } from "#core/model/index";
import type { ResolvedDeployment } from "#runtime/schema/index";
import type { AttemptInput } from "../invoker-contract.ts";
import type { AttemptResult } from "../invoker-observer.ts";

/**
 * The information with which the trace of an attempt begins, once the attempt has read its journal.
 */
export interface AttemptTraceStart {
  readonly invocationId: InvocationId;
  readonly input: AttemptInput;
  /** The deployment and protocol version of the attempt. Undefined if no deployment can run it. */
  readonly plan: { readonly deployment: ResolvedDeployment; readonly version: number } | undefined;
  /** Number of the attempt since the invoker received the invocation, from 1. */
  readonly number: number;
  /**
   * The times at which the attempt began to wait for a slot and got one, on the monotonic clock.
   */
  readonly readyAtMs: number;
  readonly startedAtMs: number;
}

/** Traces one attempt. Its methods are cheap and do not throw. */
export interface AttemptTrace {
  /** The trace context for the deployment. */
  readonly context: string;
  /**
   * Passes a replayed piece of a long journal to the trace, which looks for unfinished steps that
   * will run again.
   */
  noteReplayed?(entries: readonly JournalEntry[]): void;
  /** Records the handler's events, and adds the trace context to its calls in place. */
  note(events: AttemptEvent[]): void;
  /**
   * Ends the trace. `abandoned` means that the invoker dropped the attempt, as when the invocation
   * was killed or its node no longer leads.
   */
  end(result: AttemptResult | "abandoned", cause?: AttemptFailure): void;
}

export interface AttemptTracer {
  beginAttempt(attempt: AttemptTraceStart): AttemptTrace;
}
