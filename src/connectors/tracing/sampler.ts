import {
  type InvocationId,
  type InvocationMetadata,
  isTraceSampled,
  parseTraceContext,
  traceIdIn,
} from "#core/model/index";
import { deriveSpanId, deriveTraceId, hashText } from "./ids.ts";
import { invocationSpanAttributes, spanTargetName, type TracedInvocation } from "./span.ts";

export interface SamplingSettings {
  /** Share of the traces that are recorded, from 0 to 1. */
  readonly ratio: number;
  /** If true, the sampled flag in a caller's `traceparent` decides. */
  readonly followsCaller: boolean;
}

/** The fields of an invocation that determine its trace. */
export type InvocationTraceFields = Pick<
  InvocationMetadata,
  "target" | "traceParent" | "createdAtMs"
> & {
  readonly invokedBy?: InvocationMetadata["invokedBy"] | undefined;
};

/**
 * Decides which invocations are traced. A call that arrives without a trace context is sampled by
 * its id. The ingress and every later leader therefore agree, and nothing has to be stored for an
 * unsampled call.
 */
export class Sampler {
  readonly #threshold: number;
  readonly #followsCaller: boolean;

  constructor({ ratio, followsCaller }: SamplingSettings) {
    this.#threshold = ratio * 2 ** 32;
    this.#followsCaller = followsCaller;
  }

  /** Returns whether to sample a call that enters the cluster, given its caller's trace context. */
  admits(id: InvocationId, context: string | undefined): boolean {
    if (context !== undefined && this.#followsCaller) return isTraceSampled(context);
    return hashText(context === undefined ? id : traceIdIn(context)) < this.#threshold;
  }

  /** Returns the trace of a stored invocation, or undefined if it is not sampled. */
  find(id: InvocationId, origin: InvocationTraceFields): TracedInvocation | undefined {
    const { traceParent, target, createdAtMs } = origin;
    if (!this.#isSampled(id, origin)) return undefined;
    const context = traceParent === undefined ? undefined : parseTraceContext(traceParent);
    return {
      traceId: context?.traceId ?? deriveTraceId(id, createdAtMs),
      traceState: context?.state ?? "",
      startId: deriveSpanId(id, createdAtMs),
      callerId: context?.link === undefined ? context?.spanId : undefined,
      link: context?.link,
      title: spanTargetName(target),
      attributes: invocationSpanAttributes(id, target),
    };
  }

  #isSampled(id: InvocationId, { traceParent, invokedBy }: InvocationTraceFields): boolean {
    if (traceParent !== undefined) return isTraceSampled(traceParent);
    // If a handler made this call without a trace context, the handler is not traced, so neither is
    // the call. Other calls, such as those from schedules, are sampled by id.
    return invokedBy?.kind !== "service" && this.admits(id, undefined);
  }
}
