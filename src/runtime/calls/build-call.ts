/**
 * Turns a call from any entry point into an invocation: chooses its id, retention, limit and call
 * group. The target is resolved separately, since the ingress refuses a bad target before it reads
 * the body.
 */
import {
  bucketOfGroup,
  type CallFlow,
  type InvocationTarget,
  type Retention,
} from "#core/model/index";
import { findScopeLevel, type ParsedCallFlow, readCallFlowControl } from "./call-flow.ts";
import { type CallGroupInputs, withCallGroup } from "./call-group.ts";
import {
  type CallIdDependencies,
  type CallIdentity,
  type CallIdInputs,
  identifyCall,
} from "./call-identity.ts";
import type { HandlerEntry } from "./handler-cache.ts";
import { checkScope, type FlowFeatures, type ScopeCheckResult } from "./scope-checks.ts";
import { CALL_ENTRY_POINTS, type CallEntryPoint } from "./ways-in.ts";

/** The key and scope that select an instance of a service. */
export interface ServiceInstanceKey {
  /** The key of the virtual object or workflow. Undefined for all other services. */
  readonly key: string | undefined;
  readonly scope: string | undefined;
}

/** Returns the target of a call to a handler, or the problem with its scope. */
export function resolveTarget(
  { plainTarget }: HandlerEntry,
  { key, scope }: ServiceInstanceKey,
  features: FlowFeatures,
): ScopeCheckResult<InvocationTarget> {
  if (scope === undefined) {
    return { ok: true, value: key === undefined ? plainTarget : { ...plainTarget, key } };
  }
  const checked = checkScope(scope, plainTarget.serviceType, features);
  return checked.ok ? { ok: true, value: { ...plainTarget, key, scope: checked.value } } : checked;
}

interface IncomingCall extends CallGroupInputs {
  readonly wayIn: CallEntryPoint;
}

/**
 * A call from which an invocation is to be built. Its contents are not encrypted yet, and its limit
 * key has passed `checkLimitKey`.
 */
export interface CallToBuild extends IncomingCall, CallIdInputs {
  /**
   * The hash bucket that selects the partition, if nothing else determines the call's id. Defaults
   * to the bucket of the call group, or a random one.
   */
  readonly bucket?: number;
}

/** The retention and flow control of an invocation, as its handler's metadata sets them. */
export interface RetentionAndFlow {
  readonly retention: Retention;
  readonly flow: CallFlow | undefined;
  /**
   * The reason why the call is invalid, if it is. If no caller is waiting to be told, the call is
   * submitted anyway, and its limit or call group refuses it later.
   */
  readonly problem: string | undefined;
}

export type BuiltCall = CallIdentity & RetentionAndFlow;

export function buildCall(
  entry: HandlerEntry,
  call: CallToBuild,
  sources: CallIdDependencies,
): BuiltCall {
  const found = readFlow(entry, call);
  const group = found?.flow.group;
  // A call in a group goes to the group's partition, so that the group's calls keep their order.
  const bucket = call.bucket ?? (group && bucketOfGroup(group));
  const { id, isFresh, idempotencyKey } = identifyCall(call, bucket, sources);
  const retention = idempotencyKey === undefined ? entry.retention : entry.retentionWithKey;
  return { id, isFresh, idempotencyKey, retention, flow: found?.flow, problem: found?.problem };
}

/**
 * Computes a call's retention and flow control, but no id. Used by schedules and restarts, which
 * derive their own ids.
 */
export function buildRetentionAndFlow(
  entry: HandlerEntry,
  call: IncomingCall,
  { hasIdempotencyKey }: { readonly hasIdempotencyKey: boolean },
): RetentionAndFlow {
  const found = readFlow(entry, call);
  const retention = hasIdempotencyKey ? entry.retentionWithKey : entry.retention;
  return { retention, flow: found?.flow, problem: found?.problem };
}

function readFlow(entry: HandlerEntry, call: IncomingCall): ParsedCallFlow | undefined {
  const { target, headers, payload, sentJson } = call;
  const input = { key: target.key, scope: target.scope, headers, payload, sentJson };
  const declared = readCallFlowControl(entry, input, call.tenant);
  const found = withTenant(declared && withCallGroup(declared, entry, call), entry, call);
  const { refusable } = CALL_ENTRY_POINTS[call.wayIn];
  if (refusable === "until-start" || !entry.allowsWaits()) return found;
  // Record until when a limit may refuse the call (`refusable`), even if the handler declares no
  // flow control, since a rule may still limit the call's scope.
  return { flow: { cost: [], ...found?.flow, refusable }, problem: found?.problem };
}

function withTenant(
  found: ParsedCallFlow | undefined,
  entry: HandlerEntry,
  { target, tenant }: IncomingCall,
): ParsedCallFlow | undefined {
  const scopeLevel = findScopeLevel(entry, target.scope);
  const isShared = (entry.resolved.isShared && entry.allowsTenants()) || undefined;
  if (tenant === undefined && scopeLevel === undefined && !isShared) return found;
  const flow = { cost: [], ...found?.flow, tenant, scopeLevel, isShared };
  return { flow, problem: found?.problem };
}
