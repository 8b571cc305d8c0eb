import {
  type InvocationId,
  type InvocationMetadata,
  isSampledIn,
  parseTraceContext,
  traceIdIn,
} from "#core/model/index";
import { deriveSpanId, deriveTraceId, hashOf } from "./ids.ts";
import { attributesOf, type TracedInvocation, titleOf } from "./span.ts";

export interface Sampling {
  /** Share of the traces that are recorded, from 0 to 1. */
  readonly ratio: number;
  /** A caller that sends a `traceparent` decides by its flag. */
  readonly followsCaller: boolean;
}

/** What decides about the trace of an invocation. */
export type Origin = Pick<InvocationMetadata, "target" | "traceParent" | "createdAtMs"> & {
  readonly invokedBy?: InvocationMetadata["invokedBy"] | undefined;
};

/**
 * Decides which invocations are traced. A call that enters without a context is sampled by its id,
 * so the ingress and every later leader agree, and a call that is left out stores nothing.
 */
export class Sampler {
  readonly #threshold: number;
  readonly #followsCaller: boolean;

  constructor({ ratio, followsCaller }: Sampling) {
    this.#threshold = ratio * 2 ** 32;
    this.#followsCaller = followsCaller;
  }

  /** For a call that enters the cluster, with the context of its caller. */
  admits(id: InvocationId, context: string | undefined): boolean {
    if (context !== undefined && this.#followsCaller) return isSampledIn(context);
    return hashOf(context === undefined ? id : traceIdIn(context)) < this.#threshold;
  }

  /** For an invocation that is stored; undefined if it is not traced. */
  find(id: InvocationId, origin: Origin): TracedInvocation | undefined {
    const { traceParent, target, createdAtMs } = origin;
    if (!this.#isSampled(id, origin)) return undefined;
    const context = traceParent === undefined ? undefined : parseTraceContext(traceParent);
    return {
      traceId: context?.traceId ?? deriveTraceId(id, createdAtMs),
      traceState: context?.state ?? "",
      startId: deriveSpanId(id, createdAtMs),
      callerId: context?.link === undefined ? context?.spanId : undefined,
      link: context?.link,
      title: titleOf(target),
      attributes: attributesOf(id, target),
    };
  }

  #isSampled(id: InvocationId, { traceParent, invokedBy }: Origin): boolean {
    if (traceParent !== undefined) return isSampledIn(traceParent);
    // A traced handler would have passed its context on. Schedules have none to pass.
    return invokedBy?.kind !== "service" && this.admits(id, undefined);
  }
}
