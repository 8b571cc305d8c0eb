/**
 * The one place where a call becomes an invocation, whichever way it came in: its id, how long it
 * is kept, its limit and its group. The target is resolved apart, since an edge refuses a bad
 * target before it reads the body.
 */
import {
  bucketOfGroup,
  type CallFlow,
  type InvocationTarget,
  type Retention,
} from "#core/model/index";
import { type FoundFlow, findFlow } from "./call-flow.ts";
import { type GroupedCall, withGroup } from "./call-group.ts";
import { type CallIdentity, type IdDetails, type IdSources, identify } from "./call-identity.ts";
import type { HandlerEntry } from "./handler-cache.ts";
import { type Checked, checkScope, type FlowFeatures } from "./scope-checks.ts";
import { WAYS_IN, type WayIn } from "./ways-in.ts";

/** Which instance of a service is called. */
export interface Instance {
  /** Undefined exactly for plain services. */
  readonly key: string | undefined;
  readonly scope: string | undefined;
}

/** The target of a call of this handler. */
export function resolveTarget(
  { plainTarget }: HandlerEntry,
  { key, scope }: Instance,
  features: FlowFeatures,
): Checked<InvocationTarget> {
  if (scope === undefined) {
    return { ok: true, value: key === undefined ? plainTarget : { ...plainTarget, key } };
  }
  const checked = checkScope(scope, plainTarget.serviceType, features);
  return checked.ok ? { ok: true, value: { ...plainTarget, key, scope: checked.value } } : checked;
}

interface IncomingCall extends GroupedCall {
  readonly wayIn: WayIn;
}

/** A call with its contents in the clear. Its limit key has passed `checkLimitKey`. */
export interface NewCall extends IncomingCall, IdDetails {
  /** Chooses the partition where nothing else does, instead of its group or chance. */
  readonly bucket?: number;
}

/** The terms on which an invocation runs, as its handler's metadata sets them. */
export interface CallTerms {
  readonly retention: Retention;
  readonly flow: CallFlow | undefined;
  /** Why the call is to be refused. If no caller can hear that, its limit or group refuses it. */
  readonly problem: string | undefined;
}

export type BuiltCall = CallIdentity & CallTerms;

export function buildCall(entry: HandlerEntry, call: NewCall, sources: IdSources): BuiltCall {
  const found = readFlow(entry, call);
  const group = found?.flow.group;
  // In the partition of its group, a call keeps its order.
  const bucket = call.bucket ?? (group && bucketOfGroup(group));
  const { id, isFresh, idempotencyKey } = identify(call, bucket, sources);
  const retention = idempotencyKey === undefined ? entry.retention : entry.retentionWithKey;
  return { id, isFresh, idempotencyKey, retention, flow: found?.flow, problem: found?.problem };
}

/** Builds all but the id, for schedules and restarts, whose ids follow from their origin. */
export function buildTerms(
  entry: HandlerEntry,
  call: IncomingCall,
  { hasIdempotencyKey }: { readonly hasIdempotencyKey: boolean },
): CallTerms {
  const found = readFlow(entry, call);
  const retention = hasIdempotencyKey ? entry.retentionWithKey : entry.retention;
  return { retention, flow: found?.flow, problem: found?.problem };
}

function readFlow(entry: HandlerEntry, call: IncomingCall): FoundFlow | undefined {
  const { target, headers, payload } = call;
  const declared = findFlow(entry, { key: target.key, scope: target.scope, headers, payload });
  const found = declared && withGroup(declared, entry, call);
  const { refusable } = WAYS_IN[call.wayIn];
  if (refusable === "until-start" || !entry.allowsWaits()) return found;
  // A call without metadata needs this too, since its scope may have a rule.
  return { flow: { cost: [], ...found?.flow, refusable }, problem: found?.problem };
}
