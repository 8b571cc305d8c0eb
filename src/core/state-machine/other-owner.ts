/**
 * Keeps an invocation from the requests and messages of other tenants. A handler whose call was
 * refused still has the invocation's id in its journal, and would pass its own cancellation or kill
 * on to that id. So the invocation remembers that it has refused a backend's handler.
 */
import {
  CANCEL_SIGNAL,
  failureOf,
  type InvocationId,
  type InvocationRequest,
  type InvocationStatus,
} from "#core/model/index";
import { isReachableByTenant, KEY_TAKEN_MESSAGE } from "#core/model/security/tenant-of-call";
import { sendResultToSink } from "./messages.ts";
import type { OutboxMessage } from "./outbox-message.ts";
import type { DirectSink } from "./sinks.ts";
import type { Turn } from "./turn.ts";

type HandlerMessage = OutboxMessage & { readonly kind: "signal" | "kill" | "attach" };

const KEY_TAKEN = { kind: "failure", failure: failureOf(409, KEY_TAKEN_MESSAGE) } as const;

/**
 * Refuses a request whose id is that of another owner's invocation.
 * @param sink gets the refusal. Without one, health reports it
 */
export function refuseTakenKey(
  turn: Turn,
  { id, target, flow, invokedBy }: InvocationRequest,
  {
    existing,
    sink,
  }: { readonly existing: InvocationStatus; readonly sink: DirectSink | undefined },
): void {
  const tenant = flow?.tenant;
  const { metadata } = existing;
  if (invokedBy.kind === "service" && tenant === undefined) {
    const marked = { ...metadata, hasRefusedBackend: true };
    turn.state.invocations.put(id, { ...existing, metadata: marked });
  }
  if (sink === undefined) reportDropped(turn, existing, { targetId: id, tenant });
  else
    sendResultToSink(turn, sink, { invocationId: id, target, result: KEY_TAKEN, isRefused: true });
}

/** Drops a signal or a kill that may not reach its target, and returns true if so. */
export function dropIfOfOtherOwner(turn: Turn, message: HandlerMessage): boolean {
  const status = turn.state.invocations.get(message.targetId);
  if (status === undefined || !isOfOtherOwner(status, message)) return false;
  reportDropped(turn, status, message);
  return true;
}

/**
 * A tenant's handler reaches no invocation of others. A backend's handler reaches all, but it
 * cannot stop or attach to one that has refused a backend's handler, since it may be that handler.
 */
export function isOfOtherOwner({ metadata }: InvocationStatus, message: HandlerMessage): boolean {
  const { kind, tenant } = message;
  const isPlainSignal = message.kind === "signal" && message.signal !== CANCEL_SIGNAL;
  if (tenant === undefined) return metadata.hasRefusedBackend === true && !isPlainSignal;
  if (message.kind === "kill") {
    // A kill goes only to callees, and those of a shared service may be anybody's. A caller whose
    // service became shared after its acceptance has callees without a tenant.
    const { flow, invokedBy } = metadata;
    const isOwn = invokedBy.kind === "service" && invokedBy.invocationId === message.callerId;
    if (isOwn || flow?.isShared === true) return false;
  }
  // A cancellation of a call with an idempotency key may come from a caller that it has refused.
  const isMeant = isPlainSignal || (kind === "signal" && metadata.idempotencyKey === undefined);
  return !isReachableByTenant(metadata, tenant, isMeant ? "signal" : "result");
}

function reportDropped(
  turn: Turn,
  { metadata }: InvocationStatus,
  { targetId, tenant }: { readonly targetId: InvocationId; readonly tenant?: string | undefined },
): void {
  turn.effects.push({
    kind: "message-dropped",
    targetId,
    service: metadata.target.service,
    tenant,
  });
}
