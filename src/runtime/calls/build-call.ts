/**
 * Turns a call into an invocation, for every way in: chooses its id, retention, limit and group.
 * The target is resolved separately, since the ingress refuses a bad target before it reads the
 * body.
 */
import {
  bucketOfGroup,
  type CallFlow,
  type InvocationTarget,
  type Retention,
} from "#core/model/index";
import { type CallFlowResult, findFlow } from "./call-flow.ts";
import { type GroupedCall, withGroup } from "./call-group.ts";
import {
  type CallIdentity,
  type IdDetails,
  type IdSources,
  identifyCall,
} from "./call-identity.ts";
import type { HandlerEntry } from "./handler-cache.ts";
import { checkScope, type FlowCheckResult, type FlowFeatures } from "./scope-checks.ts";
import { WAYS_IN, type WayIn } from "./ways-in.ts";

/** The key and scope that select an instance of a service. */
export interface ServiceInstanceKey {
  /** Undefined if and only if the service is a plain one. */
  readonly key: string | undefined;
  readonly scope: string | undefined;
}

/** Returns the target of a call to a handler, or the problem with its scope. */
export function resolveTarget(
  { plainTarget }: HandlerEntry,
  { key, scope }: ServiceInstanceKey,
  features: FlowFeatures,
): FlowCheckResult<InvocationTarget> {
  if (scope === undefined) {
    return { ok: true, value: key === undefined ? plainTarget : { ...plainTarget, key } };
  }
  const checked = checkScope(scope, plainTarget.serviceType, features);
  return checked.ok ? { ok: true, value: { ...plainTarget, key, scope: checked.value } } : checked;
}

interface IncomingCall extends GroupedCall {
  readonly wayIn: WayIn;
}

/** A call whose contents are not encrypted yet. Its limit key has passed `checkLimitKey`. */
export interface NewCall extends IncomingCall, IdDetails {
  /**
   * Selects the partition if the call's id is not determined otherwise. Without it, the call's
   * group or a random bucket does.
   */
  readonly bucket?: number;
}

/** The retention and flow control of an invocation, as its handler's metadata sets them. */
export interface CallTerms {
  readonly retention: Retention;
  readonly flow: CallFlow | undefined;
  /**
   * The reason to refuse the call. If no caller can be notified, the call's limit or group refuses
   * it.
   */
  readonly problem: string | undefined;
}

export type BuiltCall = CallIdentity & CallTerms;

export function buildCall(entry: HandlerEntry, call: NewCall, sources: IdSources): BuiltCall {
  const found = readFlow(entry, call);
  const group = found?.flow.group;
  // A call in a group goes to the group's partition, so that the group's calls keep their order.
  const bucket = call.bucket ?? (group && bucketOfGroup(group));
  const { id, isFresh, idempotencyKey } = identifyCall(call, bucket, sources);
  const retention = idempotencyKey === undefined ? entry.retention : entry.retentionWithKey;
  return { id, isFresh, idempotencyKey, retention, flow: found?.flow, problem: found?.problem };
}

/** Builds everything but the id, for schedules and restarts, whose ids derive from their origin. */
export function buildTerms(
  entry: HandlerEntry,
  call: IncomingCall,
  { hasIdempotencyKey }: { readonly hasIdempotencyKey: boolean },
): CallTerms {
  const found = readFlow(entry, call);
  const retention = hasIdempotencyKey ? entry.retentionWithKey : entry.retention;
  return { retention, flow: found?.flow, problem: found?.problem };
}

function readFlow(entry: HandlerEntry, call: IncomingCall): CallFlowResult | undefined {
  const { target, headers, payload } = call;
  const declared = findFlow(entry, { key: target.key, scope: target.scope, headers, payload });
  const found = declared && withGroup(declared, entry, call);
  const { refusable } = WAYS_IN[call.wayIn];
  if (refusable === "until-start" || !entry.allowsWaits()) return found;
  // A call without flow metadata needs `refusable` too, since its scope may have a rule.
  return { flow: { cost: [], ...found?.flow, refusable }, problem: found?.problem };
}
