import type { InvocationResult } from "./failure.ts";
import type { CallFlow, Units } from "./flow.ts";
import type { InvocationId } from "./ids.ts";
import type { HandlerType, InvocationTarget } from "./invocation-target.ts";
import type { Header } from "./journal-entry.ts";
import type { BuiltInRequest } from "./stream-action.ts";

/** How long something completed is kept, fixed at admission from the latest schema. */
export interface Retention {
  /** How long the result is kept after completion, in milliseconds; 0 keeps nothing. */
  readonly completionMs: number;
  /** How long the journal is kept after completion, in milliseconds; 0 keeps nothing. */
  readonly journalMs: number;
}

/** The caller of an invocation. */
export type InvokedBy =
  | { readonly kind: "ingress" }
  | {
      readonly kind: "service";
      readonly invocationId: InvocationId;
      readonly target: InvocationTarget;
      readonly side?: ReleaseSide | undefined;
    }
  | { readonly kind: "subscription"; readonly subscriptionId: string }
  | { readonly kind: "restart-as-new"; readonly invocationId: InvocationId };

/** Everything that a partition needs to admit an invocation; nothing is looked up later. */
export interface InvocationRequest {
  readonly id: InvocationId;
  readonly target: InvocationTarget;
  readonly headers: readonly Header[];
  readonly payload: Uint8Array;
  readonly idempotencyKey: string | undefined;
  readonly limitKey: string | undefined;
  /** Milliseconds since the Unix epoch; undefined or past: at once. */
  readonly executionTimeMs: number | undefined;
  readonly retention: Retention;
  readonly invokedBy: InvokedBy;
  /** Trace context of the caller's span: see `trace-context.ts`. */
  readonly traceParent: string | undefined;
  /** Set by the state machine; see `core/state-machine/lineage.ts`. */
  readonly lineage?: string | undefined;
  readonly flow: CallFlow | undefined;
}

/** A callee that the proposer resolved against the latest schema. */
export interface ResolvedCall {
  readonly calleeId: InvocationId;
  readonly target: InvocationTarget;
  readonly headers: readonly Header[];
  readonly payload: Uint8Array;
  readonly idempotencyKey: string | undefined;
  readonly limitKey: string | undefined;
  readonly retention: Retention;
  /** Trace context of the attempt that calls; undefined: the callee gets that of its caller. */
  readonly traceParent?: string | undefined;
  readonly flow: CallFlow | undefined;
  readonly side?: ReleaseSide | undefined;
}

/** The side of a gradual release on which a caller runs, and on which its callee stays. */
export interface ReleaseSide {
  /** The name of the release. The side has no effect once that has ended. */
  readonly release: string;
  readonly isNew: boolean;
  /** The draw that has placed the first caller of the chain; undefined if none has. */
  readonly draw?: ReleaseDraw | undefined;
  /** The nearest caller that holds up other calls while it waits for this one. */
  readonly blocker?: ReleaseBlocker | undefined;
}

/** An invocation that holds up the other calls of its singleton or its key until it ends. */
export interface ReleaseBlocker {
  /** Such as `Cart/add`. */
  readonly handler: string;
  readonly blocks: "singleton" | "key";
}

/** Says where a release counts an invocation. */
export interface ReleaseDraw {
  /** The change in the history of the release whose share has applied. */
  readonly step: number;
  readonly group: number;
}

/** Id of a signal: an index (1 is cancel) or a name. */
export type SignalId = number | string;

/** Payload of a notification. */
export type NotificationResult =
  | { readonly kind: "void" }
  | InvocationResult
  | { readonly kind: "invocation-id"; readonly invocationId: string }
  | { readonly kind: "state-keys"; readonly keys: readonly string[] };

/**
 * What a journal command asks of the partition, decoded and validated by the invoker. Kinds match
 * `state-machine/entries/*.ts`. Commands without a case here only extend the journal.
 */
export type JournalCommand =
  | { readonly kind: "record-only" }
  | {
      readonly kind: "output";
      readonly result: InvocationResult;
      /** What the result says that the invocation has used, which settles its cost. */
      readonly used?: Units | undefined;
    }
  | { readonly kind: "get-lazy-state"; readonly key: string; readonly completionId: number }
  | { readonly kind: "get-lazy-state-keys"; readonly completionId: number }
  | { readonly kind: "set-state"; readonly key: string; readonly value: Uint8Array }
  | { readonly kind: "clear-state"; readonly key: string }
  | { readonly kind: "clear-all-state" }
  | { readonly kind: "get-promise"; readonly key: string; readonly completionId: number }
  | { readonly kind: "peek-promise"; readonly key: string; readonly completionId: number }
  | {
      readonly kind: "complete-promise";
      readonly key: string;
      readonly result: InvocationResult;
      readonly completionId: number;
    }
  | { readonly kind: "sleep"; readonly wakeUpTimeMs: number; readonly completionId: number }
  | {
      readonly kind: "call";
      readonly call: ResolvedCall;
      readonly invocationIdCompletionId: number;
      readonly completionId: number;
    }
  | {
      readonly kind: "one-way-call";
      readonly call: ResolvedCall;
      readonly invocationIdCompletionId: number;
      /** Milliseconds since the Unix epoch; 0 or past: at once. */
      readonly invokeTimeMs: number;
    }
  | {
      readonly kind: "send-signal";
      readonly targetId: InvocationId;
      readonly signal: SignalId;
      readonly result: NotificationResult;
    }
  | {
      readonly kind: "attach-invocation";
      readonly targetId: InvocationId;
      readonly completionId: number;
    }
  | {
      readonly kind: "get-invocation-output";
      readonly targetId: InvocationId;
      readonly completionId: number;
    }
  | {
      /** A call of the built-in service for permits, which starts no invocation. */
      readonly kind: "permit";
      readonly request: PermitRequest;
      /** A fresh id, which the handler is told as that of its callee. */
      readonly calleeId: InvocationId;
      readonly invocationIdCompletionId: number;
      /** Undefined for a one-way call. */
      readonly completionId: number | undefined;
    }
  | {
      /** A call of `stet.streams` or `stet.links`. It starts no invocation. */
      readonly kind: "built-in";
      readonly request: BuiltInRequest;
      readonly calleeId: InvocationId;
      readonly invocationIdCompletionId: number;
      readonly completionId: number | undefined;
    };

/** What a handler asks of the built-in service for permits. */
export type PermitRequest =
  | {
      readonly kind: "acquire";
      readonly limit: string;
      readonly cost: Units;
      readonly priority: number | undefined;
      readonly maxWaitMs?: number | undefined;
    }
  | { readonly kind: "release"; readonly permit: string; readonly used: Units }
  /** The call fails with 400. The problem is stored in the clear, so it quotes no value. */
  | { readonly kind: "invalid"; readonly problem: string };

/** Handler kinds that may write state. */
export function canWriteState(handlerType: HandlerType): boolean {
  return handlerType !== "shared";
}

/** Whether a call stands for a numbered record, whose sender cannot be told of a late refusal. */
export function isRecord({
  invokedBy,
  flow,
}: {
  invokedBy: InvokedBy;
  flow?: CallFlow | undefined;
}) {
  const { kind } = invokedBy;
  return kind === "subscription" || (kind === "ingress" && flow?.refusable !== undefined);
}
