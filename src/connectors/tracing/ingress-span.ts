import { formatTraceContext, isTraceSampled, parseTraceContext } from "#core/model/index";
import type { EnteringCall } from "#runtime/calls/call-tracer";
import { randomSpanId, randomTraceId } from "./ids.ts";
import type { SpanRecorder } from "./recorder.ts";
import { invocationSpanAttributes, spanTargetName } from "./span.ts";

/**
 * Decides whether to sample an incoming call, and returns the trace context to store. The ingress
 * span ends immediately, because a call may wait for days and its trace needs a root in the
 * meantime.
 */
export function traceIncomingCall(call: EnteringCall, recorder: SpanRecorder): string | undefined {
  const { id, target, traceParent, clientAddress } = call;
  const { sampler, random, clock } = recorder;
  if (!sampler.admits(id, traceParent)) {
    if (traceParent === undefined || !isTraceSampled(traceParent)) return traceParent;
    return formatTraceContext({ ...parseTraceContext(traceParent), isSampled: false });
  }
  const caller = traceParent === undefined ? undefined : parseTraceContext(traceParent);
  const traceId = caller?.traceId ?? randomTraceId(random);
  const spanId = randomSpanId(random);
  const state = caller?.state ?? "";
  const nowMs = clock.nowMs();
  recorder.record({
    scope: "services",
    name: `ingress ${spanTargetName(target)}`,
    kind: "server",
    traceId,
    traceState: state,
    spanId,
    parentId: caller?.spanId,
    startMs: nowMs,
    endMs: nowMs,
    attributes: {
      ...invocationSpanAttributes(id, target),
      ...(clientAddress !== undefined && { "client.socket.address": clientAddress }),
    },
  });
  return formatTraceContext({ traceId, spanId, isSampled: true, state });
}
