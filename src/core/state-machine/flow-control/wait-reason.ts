/**
 * Explains why a call waits, since when, and what it holds meanwhile. Views, SQL, traces and the
 * search for stalled limits all use this. It is derived from the rows, and nothing stores a copy.
 */
import {
  type CallGroup,
  type Future,
  type InboxedStatus,
  type InvocationId,
  type InvocationStatus,
  serviceInstanceKeyOf,
} from "#core/model/index";
import type { PartitionState } from "../partition-state.ts";
import { hasRunBefore } from "./admission.ts";
import { needsTickets } from "./claims.ts";
import { leasedTickets } from "./leases.ts";
import { findPausedQueuePath } from "./paused-queues.ts";
import { limitPaths, matchingRule } from "./slots-and-rules.ts";
import {
  type Claims,
  type HeldTicket,
  hasLevelBit,
  levelsOf,
  TICKET_WAIT_SEQUENCE,
  type Ticket,
} from "./tickets.ts";
import { isServiceHeld } from "./wait-rule.ts";

export type WaitReason =
  | { readonly kind: "delay"; readonly untilMs: number }
  | { readonly kind: "key"; readonly holder: InvocationId | undefined; readonly sequence: number }
  | { readonly kind: "group"; readonly homeId: InvocationId; readonly mode: CallGroup["mode"] }
  | { readonly kind: "paused-queue" }
  /** The cluster is paused, and has resumed other services but not the call's. */
  | { readonly kind: "held" }
  /**
   * The call waits for a limit to grant its ticket, so that it can start, resume or retry. Only the
   * limit's coordinator knows the details.
   */
  | { readonly kind: "ticket"; readonly ticket: Ticket }
  /**
   * The call waits for a concurrency slot of its scope, without a ticket. `concurrency` is the
   * limit that blocks it, or undefined if a slot has just become free.
   */
  | { readonly kind: "scope"; readonly path: string; readonly concurrency: number | undefined }
  | { readonly kind: "paused" }
  | { readonly kind: "suspended"; readonly awaiting: Future }
  /**
   * The invoker has the call, and only the invoker can tell whether it runs, waits, or backs off.
   */
  | { readonly kind: "invoked" };

/** Slots that a call has under one limit. */
export interface HeldSlots {
  readonly kind: "slot" | "until-end" | "permit";
  readonly path: string;
  /** The levels of the path on which the call has a slot. */
  readonly levels: readonly string[];
  /**
   * The number of the ticket. Undefined if the call began without one, before its scope had a rule.
   */
  readonly number: number | undefined;
  /** Set if the slots are only leased: they are freed at this time, unless the call has started. */
  readonly leaseUntilMs: number | undefined;
}

export interface InvocationWait {
  readonly reason: WaitReason;
  readonly sinceMs: number;
  readonly holdsKey: boolean;
  readonly holds: readonly HeldSlots[];
  /** The permits that the handler has requested, and that are not granted yet. */
  readonly permits: readonly { readonly completionId: number; readonly ticket: Ticket }[];
}

/**
 * Returns the kind of queue in which a call waits, from its status alone. `arrival` is the
 * first-come, first-served queue, used for paused queues, paused services, and scopes whose rules
 * have no fair queueing.
 */
export function queueKindOf(status: InvocationStatus) {
  if (status.kind !== "inboxed") return undefined;
  const { kind, sequence } = status.queue;
  if (kind === "limit") return sequence === TICKET_WAIT_SEQUENCE ? "tickets" : "arrival";
  return kind === "inbox" ? "key" : kind;
}

/** Describes the wait of a call. Returns undefined if the call has ended or does not exist. */
export function waitOf(state: PartitionState, id: InvocationId): InvocationWait | undefined {
  const status = state.invocations.get(id);
  if (status === undefined || status.kind === "completed") return undefined;
  const { target, hasClaims } = status.metadata;
  const claims = hasClaims === true ? state.limits.claims.get(id) : undefined;
  const pending = claims?.tickets.filter((held) => held.state === "asked") ?? [];
  const awaited = pending.find(({ ticket }) => ticket.number === claims?.awaited);
  const byPermit = new Map(pending.map(({ permit, ticket }) => [permit, ticket]));
  return {
    reason: awaited ? { kind: "ticket", ticket: awaited.ticket } : reasonOf(state, id, status),
    sinceMs:
      status.kind === "inboxed" ? status.inboxedAtMs : (awaited?.askedMs ?? status.modifiedAtMs),
    holdsKey: target.key !== undefined && state.objects.lock(serviceInstanceKeyOf(target)) === id,
    holds: [...directSlotsOf(status, claims), ...(claims ? grantsOf(state, status, claims) : [])],
    permits: (claims?.permits ?? []).flatMap(({ name, completionId }) => {
      const ticket = byPermit.get(name);
      return completionId === undefined || ticket === undefined ? [] : { completionId, ticket };
    }),
  };
}

function reasonOf(
  state: PartitionState,
  id: InvocationId,
  status: Exclude<InvocationStatus, { readonly kind: "completed" }>,
): WaitReason {
  switch (status.kind) {
    case "scheduled":
      return { kind: "delay", untilMs: status.metadata.executionTimeMs ?? status.modifiedAtMs };
    case "inboxed":
      return reasonInQueue(state, id, status);
    case "suspended":
      return { kind: "suspended", awaiting: status.awaiting };
    default:
      return { kind: status.kind };
  }
}

function reasonInQueue(state: PartitionState, id: InvocationId, status: InboxedStatus): WaitReason {
  const { metadata } = status;
  const queue = queueKindOf(status);
  const group = metadata.flow?.group;
  if (queue === "group" && group !== undefined) {
    return { kind: "group", homeId: metadata.seat?.homeId ?? group.id, mode: group.mode };
  }
  if (queue === "key") {
    const holder = state.objects.lock(serviceInstanceKeyOf(metadata.target));
    return { kind: "key", holder, sequence: status.queue.sequence };
  }
  if (isServiceHeld(state.rules(), metadata.target.service) && needsTickets(state, metadata)) {
    return { kind: "held" };
  }
  if (findPausedQueuePath(state, id, metadata) !== undefined) return { kind: "paused-queue" };
  for (const path of limitPaths(metadata)) {
    const concurrency = matchingRule(state.rules(), path)?.concurrency;
    if (concurrency !== undefined && state.flow.slotsInUse(path) >= concurrency) {
      return { kind: "scope", path, concurrency };
    }
  }
  return { kind: "scope", path: metadata.target.scope ?? "", concurrency: undefined };
}

function directSlotsOf(status: InvocationStatus, claims: Claims | undefined): readonly HeldSlots[] {
  const levels = limitPaths(status.metadata);
  const path = levels.at(-1);
  if (path === undefined || !(claims?.holdsSlots ?? status.kind === "invoked")) return [];
  return [{ kind: "slot", path, levels, number: undefined, leaseUntilMs: undefined }];
}

const KINDS: Partial<Record<HeldTicket["purpose"], HeldSlots["kind"]>> = {
  run: "slot",
  kept: "until-end",
  permit: "permit",
};

/**
 * Lists the slots of granted tickets. Placeholders and `charge` tickets hold none, and are left
 * out.
 */
function grantsOf(
  state: PartitionState,
  status: InvocationStatus,
  claims: Claims,
): readonly HeldSlots[] {
  const isFirst = status.kind === "inboxed" && !hasRunBefore(status);
  const leased = new Set(claims.leaseUntilMs ? leasedTickets(state.rules(), claims, isFirst) : []);
  return claims.tickets.flatMap((held) => {
    const { path, slotLevels, number } = held.ticket;
    const kind = KINDS[held.purpose];
    if (kind === undefined || held.state === "asked") return [];
    const levels = levelsOf(path).filter((_, depth) => hasLevelBit(slotLevels, depth));
    const leaseUntilMs = leased.has(held) ? claims.leaseUntilMs : undefined;
    return { kind, path, levels, number, leaseUntilMs };
  });
}
