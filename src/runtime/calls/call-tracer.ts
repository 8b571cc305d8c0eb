import type { InvocationId, InvocationTarget } from "#core/model/index";

/** A call as it enters the cluster. */
export interface EnteringCall {
  readonly id: InvocationId;
  readonly target: InvocationTarget;
  /** The trace context of the caller. */
  readonly traceParent: string | undefined;
  readonly clientAddress?: string | undefined;
}

/** Decides whether a call is traced, and records that it has arrived. */
export interface CallTracer {
  /** Returns the trace context to store with the invocation. */
  enter(call: EnteringCall): string | undefined;
}
