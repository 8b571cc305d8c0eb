/** Removes the state of objects that have been idle for their service's expiry time. */
import {
  CANCEL_SIGNAL,
  CANCELED,
  type InvocationId,
  type InvocationMetadata,
  type InvocationRequest,
  type InvocationResult,
  serviceInstanceKeyOf,
  splitServiceInstanceKey,
} from "#core/model/index";
import { acceptRequest } from "../accept-request.ts";
import { completeUnstarted } from "../completion.ts";
import { hasRunBefore } from "../flow-control/admission.ts";
import { hasWaitsFeature } from "../flow-control/wait-rule.ts";
import { appendFeedChange } from "../note-change.ts";
import { signalKey } from "../notification-head.ts";
import type { PartitionState } from "../partition-state.ts";
import type { Turn } from "../turn.ts";
import {
  type CataloguedService,
  type CatalogueStep,
  type ExpiryCallee,
  expiresAtMs,
} from "./catalogue.ts";
import { afterStateChange, beforeStateChange, enqueueForExpiry } from "./state-changes.ts";

/** The most expiry handlers that one partition runs concurrently for one service. */
export const EXPIRY_HANDLERS_MAX = 8;
/**
 * Bounds of the delay before an object that is due to expire, but is in use, is checked again. The
 * delay is a tenth of its idle time.
 */
const RETRY_MS = { min: 1_000, max: 60 * 60_000 };

const NO_INPUT = new Uint8Array(0);

/** Returns the service's expiry handlers that have not ended. */
export function runningExpiryHandlers(
  { invocations }: Pick<PartitionState, "invocations">,
  { running }: CataloguedService,
): readonly InvocationId[] {
  invocations.expect(running);
  return running.filter((id) => (invocations.get(id)?.kind ?? "completed") !== "completed");
}

/**
 * Processes due entries of the expiry queue: expires each object, calls its expiry handler, or
 * queues it again. The leader's list may be stale, so each object is checked again here.
 */
export function applyDueExpiries(
  turn: Turn,
  step: CatalogueStep & { readonly kind: "expire" },
): void {
  const { catalogue, objects } = turn.state;
  const { service: name, due, callee } = step;
  const service = catalogue.services().get(name);
  const afterMs = service?.expiresAfterMs;
  if (service === undefined || afterMs === undefined || service.handler !== callee?.handler) return;
  const running = [...runningExpiryHandlers(turn.state, service)];
  for (const { timeMs, instance, callId, flow } of due) {
    const times = objects.times(instance);
    catalogue.dequeue(name, { timeMs, instance });
    if (times?.queuedAtMs !== timeMs) continue;
    const againAt = (turnAtMs: number) => {
      const object = { name, service, instance, times };
      enqueueForExpiry(turn, object, { ...times, queuedAtMs: Math.max(0, turnAtMs - afterMs) });
    };
    const idleAtMs = expiresAtMs(service, times) as number;
    if (idleAtMs > turn.nowMs) againAt(idleAtMs);
    else if (isInUse(turn, instance) || running.length >= EXPIRY_HANDLERS_MAX) {
      const tenthMs = Math.ceil((turn.nowMs - idleAtMs + afterMs) / 10);
      againAt(turn.nowMs + Math.min(Math.max(tenthMs, RETRY_MS.min), RETRY_MS.max));
    } else if (callee === undefined || callId === undefined) expire(turn, name, instance);
    else {
      // Queue the object for another expiry period, in case the expiry handler ends without
      // expiring it.
      againAt(turn.nowMs + afterMs);
      callHandler(turn, { id: callId, instance, flow }, callee);
      running.push(callId);
    }
  }
  if (callee !== undefined || service.running.length > 0) {
    catalogue.putService(name, { ...service, running: callee === undefined ? [] : running });
  }
}

function isInUse({ state: { objects } }: Turn, instance: string): boolean {
  return objects.lock(instance) !== undefined || objects.groupedCalls(instance) !== undefined;
}

function callHandler(
  turn: Turn,
  { id, instance, flow }: Pick<InvocationRequest, "id" | "flow"> & { readonly instance: string },
  { handler, retention }: ExpiryCallee,
): void {
  const { scope, service, key } = splitServiceInstanceKey(instance);
  const types = { serviceType: "virtual-object", handlerType: "exclusive" } as const;
  const request = {
    id,
    target: { ...types, service, handler, key, scope },
    headers: [],
    payload: NO_INPUT,
    idempotencyKey: undefined,
    limitKey: undefined,
    executionTimeMs: undefined,
    retention,
    invokedBy: { kind: "ingress" },
    traceParent: undefined,
    flow,
  } as const;
  turn.state.invocations.markFresh(id);
  acceptRequest(turn, request, { sink: undefined, submission: undefined, isExpiry: true });
}

/**
 * Cancels an invocation if it is an expiry handler that still waits for a flow-control limit. The
 * handler holds the object's lock, so it would delay a new call or state change, which keeps the
 * object alive anyway.
 */
export function cancelWaitingExpiryCall(turn: Turn, service: string, ownerId: InvocationId): void {
  const { running = [], handler } = turn.state.catalogue.services().get(service) ?? {};
  // Do not rely on `running` alone: a restore into different partitions loses that list of expiry
  // handlers.
  const looksUp = handler !== undefined && hasWaitsFeature(turn.state);
  if (!looksUp && !running.includes(ownerId)) return;
  const status = turn.state.invocations.get(ownerId);
  if (status?.kind !== "inboxed" || hasRunBefore(status) || status.metadata.isExpiry !== true)
    return;
  // Expiry calls from data format 5 have no flow-control options. Do not cancel them, so that
  // replaying an old log gives the same state.
  if (!looksUp && status.metadata.flow === undefined) return;
  completeUnstarted(turn, ownerId, status, { kind: "failure", failure: CANCELED });
}

/**
 * Returns whether an expiry handler succeeded without being cancelled. A cancelled handler may
 * catch the cancellation and return without having done its work.
 */
export function succeededWithoutCancel(
  turn: Turn,
  id: InvocationId,
  result: InvocationResult,
): boolean {
  if (result.kind !== "success") return false;
  return !turn.state.journals.index(id).notifications.has(signalKey(CANCEL_SIGNAL));
}

/**
 * Expires an object when its expiry handler ends, while the handler still holds the key. The object
 * stays if the handler has not done its work or has written state, or if another call is waiting.
 */
export function expireAfterHandler(
  turn: Turn,
  { target, createdAtMs }: InvocationMetadata,
  isDone: boolean,
): void {
  const { catalogue, objects } = turn.state;
  const instance = serviceInstanceKeyOf(target);
  turn.effects.push({ kind: "objects-due", service: target.service, timeMs: undefined });
  const service = catalogue.services().get(target.service);
  if (!isDone || service === undefined) return;
  if ((service.handler ?? target.handler) !== target.handler) return;
  const times = objects.times(instance);
  // Keep the object if it may have been written since the expiry handler was created. Its idle time
  // does not show that, since the handler may have run for longer than the expiry time after
  // writing.
  if (Math.max(times?.writtenAtMs ?? 0, service.sinceMs) >= createdAtMs) return;
  const idleAtMs = expiresAtMs(service, times) ?? Number.POSITIVE_INFINITY;
  const next = objects.inboxHead(instance) ?? objects.groupedCalls(instance);
  if (idleAtMs > turn.nowMs || next !== undefined) return;
  expire(turn, target.service, instance);
}

function expire(turn: Turn, service: string, instance: string): void {
  const object = beforeStateChange(turn, service, instance);
  if (object === undefined || !turn.state.objects.hasState(instance)) return;
  turn.state.objects.clearState(instance);
  afterStateChange(turn, object);
  turn.state.objects.release(instance);
  const change = { kind: "clear-all", instance, cause: "expiry", invocationId: undefined } as const;
  appendFeedChange(turn, service, change);
  turn.effects.push({ kind: "object-expired", service });
}
