import type { InvocationResult } from "./failure.ts";
import type { CallFlow, CostAmounts } from "./flow/flow.ts";
import type { InvocationId } from "./ids/id-types.ts";
import type { HandlerType, InvocationTarget } from "./invocation-target.ts";
import type { Header } from "./journal/journal-entry.ts";
import type { BuiltInRequest } from "./streams/stream-action.ts";

/** The retention of a completed invocation, fixed at admission from the latest schema. */
export interface Retention {
  /** Milliseconds for which the result is kept after completion; 0 keeps nothing. */
  readonly completionMs: number;
  /** Milliseconds for which the journal is kept after completion; 0 keeps nothing. */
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
  /**
   * Start time in milliseconds since the Unix epoch. If undefined or past, it starts immediately.
   */
  readonly executionTimeMs: number | undefined;
  readonly retention: Retention;
  readonly invokedBy: InvokedBy;
  /** Trace context of the caller's span: see `trace-context.ts`. */
  readonly traceParent: string | undefined;
  /**
   * A name that stays the same if a restored cluster repeats the invocation. The state machine sets
   * it; see `core/state-machine/lineage.ts`.
   */
  readonly lineage?: string | undefined;
  readonly flow: CallFlow | undefined;
}

/**
 * A handler's call of another handler, with its target, retention and flow control looked up in the
 * latest schema before the call is written to the log.
 */
export interface ResolvedCall {
  readonly calleeId: InvocationId;
  readonly target: InvocationTarget;
  readonly headers: readonly Header[];
  readonly payload: Uint8Array;
  readonly idempotencyKey: string | undefined;
  readonly limitKey: string | undefined;
  readonly retention: Retention;
  /** Trace context of the calling attempt. If undefined, the callee gets its caller's context. */
  readonly traceParent?: string | undefined;
  readonly flow: CallFlow | undefined;
  readonly side?: ReleaseSide | undefined;
}

/**
 * Says whether a caller runs on the new or the old deployment of a gradual release. Its callees
 * stay on the same side.
 */
export interface ReleaseSide {
  /** The name of the release. The side has no effect after the release has ended. */
  readonly release: string;
  readonly isNew: boolean;
  /**
   * Set if a hash assigned the first caller of this call chain to the new or old deployment. It
   * says where the release's statistics counted that caller.
   */
  readonly draw?: ReleaseSample | undefined;
  /**
   * The nearest caller up the call chain that holds an object's lock or a singleton while it waits
   * for this call.
   */
  readonly blocker?: BlockingCaller | undefined;
}

/**
 * An invocation that holds an object key or a singleton, so that other calls to it wait until the
 * invocation ends.
 */
export interface BlockingCaller {
  /** The handler's full name, such as `Cart/add`. */
  readonly handler: string;
  readonly blocks: "singleton" | "key";
}

/**
 * Says where an invocation counts in a gradual release's statistics. It applies to invocations that
 * a hash assigned to the new or the old deployment.
 */
export interface ReleaseSample {
  /**
   * The index, in the release's history, of the traffic share that was in effect when the
   * invocation was assigned to a deployment.
   */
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
 * The action that a journal command requests from the partition, decoded and validated by the
 * invoker. The kinds match `state-machine/entries/*.ts`. Commands without a case here only extend
 * the journal.
 */
export type JournalCommand =
  | { readonly kind: "record-only" }
  | {
      readonly kind: "output";
      readonly result: InvocationResult;
      /**
       * The flow-control units, such as tokens, that the result reports as actually used. They
       * replace the cost that was reserved.
       */
      readonly used?: CostAmounts | undefined;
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
      /** Start time in milliseconds since the Unix epoch. If 0 or past, it starts immediately. */
      readonly invokeTimeMs: number;
    }
  | {
      readonly kind: "send-signal";
      readonly targetId: InvocationId;
      /** The target must belong to this tenant; see `isReachableByTenant`. Needs `tenant-calls`. */
      readonly tenant?: string | undefined;
      readonly signal: SignalId;
      /** The tag in the awakeable's id; see `rerunTagOf`. Needs `reruns-under-key`. */
      readonly rerunTag?: number | undefined;
      readonly result: NotificationResult;
    }
  | {
      readonly kind: "attach-invocation";
      readonly targetId: InvocationId;
      readonly tenant?: string | undefined;
      readonly completionId: number;
    }
  | {
      readonly kind: "get-invocation-output";
      readonly targetId: InvocationId;
      readonly tenant?: string | undefined;
      readonly completionId: number;
    }
  | {
      /**
       * A call of the built-in service that acquires and releases flow-control permits. It starts
       * no invocation.
       */
      readonly kind: "permit";
      readonly request: PermitRequest;
      /**
       * The invocation id that the handler receives for this call. It is a placeholder, since a
       * permit request starts no invocation.
       */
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

/**
 * A handler's request to acquire or release a permit, which is capacity under a flow-control limit.
 */
export type PermitRequest =
  | {
      readonly kind: "acquire";
      readonly limit: string;
      readonly cost: CostAmounts;
      readonly priority: number | undefined;
      readonly maxWaitMs?: number | undefined;
      /** Other calls may use the permit's slots while its invocation backs off. */
      readonly freesOnBackOff?: boolean | undefined;
    }
  | { readonly kind: "release"; readonly permit: string; readonly used: CostAmounts }
  /**
   * An invalid request, which fails with 400. `problem` is stored unencrypted, so it must not quote
   * any user value.
   */
  | { readonly kind: "invalid"; readonly problem: string };

/** Returns whether a handler of this type may write state. */
export function canWriteState(handlerType: HandlerType): boolean {
  return handlerType !== "shared";
}

/**
 * Returns whether a call was made from an ingested record with an offset, such as a Kafka record.
 * Such a call has no sender left to hear of a refusal once the record is acknowledged.
 */
export function isSourceRecord({
  invokedBy,
  flow,
}: {
  invokedBy: InvokedBy;
  flow?: CallFlow | undefined;
}) {
  const { kind } = invokedBy;
  return kind === "subscription" || (kind === "ingress" && flow?.refusable !== undefined);
}
