/**
 * Plans which tickets an invocation still needs for its next attempt, and in which order to request
 * them.
 */
import {
  CALLS_UNIT,
  CANCEL_SIGNAL,
  type CostAmounts,
  type InvocationId,
  type InvocationMetadata,
  isEventService,
  isSourceRecord,
  PRIORITIES,
} from "#core/model/index";
import type { PartitionRule } from "../command.ts";
import { signalKey } from "../notification-head.ts";
import type { PartitionState } from "../partition-state.ts";
import { backsOff, limitLevelsWithRules } from "./levels.ts";
import { limitPaths, scopeLevelOf } from "./slots-and-rules.ts";
import {
  ALL_LEVEL_BITS,
  type Claims,
  hasLevelBit,
  levelsOf,
  limitRootOf,
  type Permit,
  type PlannedTicket,
  type Ticket,
} from "./tickets.ts";
import { addUnits } from "./units.ts";
import { effectiveLimitPathOf, hasWaitsFeature, isolatesFailures } from "./wait-rule.ts";

/** An invocation that requests capacity (tickets) from its limits for its next attempt. */
export interface TicketCollector {
  readonly id: InvocationId;
  readonly metadata: InvocationMetadata;
  /** The invocation has never run, so a limit may refuse it. */
  readonly isFirst: boolean;
  /** The invoker keeps the invocation while it waits, so a spent budget may refuse its retry. */
  readonly isRetry?: boolean;
}

interface Plan extends TicketCollector {
  readonly state: PartitionState;
  readonly claims: Claims;
}

const ONE_CALL: CostAmounts = [[CALLS_UNIT, 1]];

/** Returns the units that one start reserves: one call, plus its cost. */
export function chargeOf(cost: CostAmounts): CostAmounts {
  return cost.length === 0 ? ONE_CALL : addUnits(ONE_CALL, cost);
}

/**
 * Returns the limit paths that a call needs capacity from: that of its scope, then that of its
 * limit. If the limit's first component is the scope, only the limit's path is returned.
 */
export function scopeAndLimitPaths(
  rules: readonly PartitionRule[],
  metadata: Pick<InvocationMetadata, "target" | "limitKey" | "flow">,
): readonly string[] {
  const scoped = limitPaths(metadata).at(-1);
  const limit = effectiveLimitPathOf(rules, metadata);
  if (limit === undefined) return scoped === undefined ? [] : [scoped];
  return scoped === undefined || limitRootOf(limit) === scopeLevelOf(metadata)
    ? [limit]
    : [scoped, limit];
}

/**
 * Returns the tickets to request next. A call requests capacity from its scope, then from its
 * limit, and then from the limits of its permits.
 *
 * In data format 5, this returns the whole list. Later formats request one ticket at a time, except
 * that all permits of one limit go together. Otherwise two calls could each get half of that
 * limit's slots, and deadlock.
 *
 * @param paths the result of `scopeAndLimitPaths`
 */
export function planTickets(
  state: PartitionState,
  collector: TicketCollector,
  claims: Claims,
  paths: readonly string[],
): readonly PlannedTicket[] {
  const plan = { ...collector, state, claims };
  if (!hasWaitsFeature(state)) return planAllTickets(plan, paths);
  for (const path of paths) {
    const own = wantKept(plan, path) ?? wantRun(plan, path, []);
    if (own !== undefined) return [withWaitFields(plan, own, paths)];
  }
  if (claims.permits.length === 0) return [];
  const [next, ...later] = wantPermits({ ...plan, isFirst: false });
  if (next === undefined) return [];
  const root = limitRootOf(next.ticket.path);
  const together = later.filter((each) => each.permit && limitRootOf(each.ticket.path) === root);
  return [next, ...together].map((each) => withWaitFields(plan, each, paths));
}

/** Returns all tickets that are missing, in the order of data format 5. */
function planAllTickets(plan: Plan, paths: readonly string[]): readonly PlannedTicket[] {
  const kept = paths.flatMap((path) => wantKept(plan, path) ?? []);
  const runs = paths.flatMap((path) => wantRun(plan, path, kept) ?? []);
  const permits = wantPermits({ ...plan, isFirst: false });
  const { flow, target } = plan.metadata;
  const first = flow?.isScopeFirst === true ? target.scope : undefined;
  return [...byRoot(kept, first), ...byRoot([...runs, ...permits], first)];
}

function withWaitFields(
  plan: Plan,
  { ticket, purpose, permit }: PlannedTicket,
  [scoped, limit]: readonly string[],
): PlannedTicket {
  const { state, id, claims, isFirst } = plan;
  const isYielded = claims.lostLeases !== undefined;
  const isNewInScope = isFirst && !isYielded && ticket.path === scoped;
  const isCutShort = () => !isFirst && (claims.isInterrupted || hasCancelSignal(state, id));
  const startsCleanup = purpose !== "permit" && isOnFailure(plan.metadata);
  const mayOverspend = ticket.charge.length > 0 && (startsCleanup || isCutShort());
  const isRetry = !isFirst && ticket.charge.length > 0 && !mayOverspend && mayRefuseRetry(plan);
  const nextLimit = isNewInScope ? limit : undefined;
  const hidesCost = nextLimit !== undefined && ticket.charge.length === 0;
  const waiting = {
    ...ticket,
    nextLimit,
    nextCost: hidesCost ? chargeOf(plan.metadata.flow?.cost ?? []) : undefined,
    isYielded: isYielded || undefined,
    mayOverspend: mayOverspend || undefined,
    isRetry: isRetry || undefined,
    scope: ticketScopeOf(state, plan.metadata, ticket.path),
  };
  return { ticket: waiting, purpose, permit };
}

export function ticketScopeOf(
  state: PartitionState,
  { target: { scope } }: InvocationMetadata,
  path: string,
): string | undefined {
  const isNeeded = scope !== undefined && isolatesFailures(state) && backsOff(state.rules(), path);
  return isNeeded ? scope : undefined;
}

/** A call that an operator has resumed or restarted waits instead, and so does a record. */
function mayRefuseRetry({ state, isRetry, metadata }: Plan): boolean {
  return isRetry === true && isolatesFailures(state) && !isPatient(metadata);
}

/** Whether the journal of an invocation that has run has the cancel signal. */
export function hasCancelSignal(state: PartitionState, id: InvocationId): boolean {
  return state.journals.index(id).notifications.has(signalKey(CANCEL_SIGNAL));
}

/**
 * Sorts tickets by the names of their limits. Data format 5 has no leases, so it avoids deadlocks
 * by always acquiring limits in this order.
 */
function byRoot(
  wanted: readonly PlannedTicket[],
  first: string | undefined,
): readonly PlannedTicket[] {
  const rankOf = ({ ticket: { path } }: PlannedTicket) =>
    limitRootOf(path) === first ? "" : limitRootOf(path);
  return wanted.toSorted((left, right) => {
    const [one, other] = [rankOf(left), rankOf(right)];
    return Number(one > other) - Number(one < other);
  });
}

function ticketOf(
  plan: Plan,
  { path, slotLevels, charge }: Pick<Ticket, "path" | "slotLevels" | "charge">,
  priority = plan.metadata.flow?.priority ?? PRIORITIES.usual,
): Ticket {
  return {
    invocationId: plan.id,
    number: 0,
    priority,
    kind: kindOf(plan),
    path,
    slotLevels,
    charge,
  };
}

/**
 * Returns the kind of a ticket. Ingested records, outgoing events and calls of `onFailure` are
 * `patient`: once queued they are never refused, since they have no caller that could retry.
 */
function kindOf({ isFirst, metadata }: Plan): Ticket["kind"] {
  if (!isFirst) return "again";
  return isPatient(metadata) ? "patient" : "new";
}

function isPatient(metadata: InvocationMetadata): boolean {
  return (
    isOnFailure(metadata) || isSourceRecord(metadata) || isEventService(metadata.target.service)
  );
}

/** A group's run also counts as a handler's call, and may have `refusable` from a record. */
function isOnFailure({ invokedBy, flow }: InvocationMetadata): boolean {
  return invokedBy.kind === "service" && flow?.refusable === "never" && flow.group === undefined;
}

/**
 * Returns the bit set of a limit path's prefixes whose rules make an invocation keep its slot until
 * it ends.
 */
export function levelsHeldUntilEnd(rules: readonly PartitionRule[], path: string): number {
  let slotLevels = 0;
  for (const { limits, depth } of limitLevelsWithRules(rules, path)) {
    if (limits.holdsUntilEnd === true) slotLevels |= 1 << depth;
  }
  return slotLevels;
}

function wantKept(plan: Plan, path: string): PlannedTicket | undefined {
  const { state, claims } = plan;
  const heldLevels = levelsHeldUntilEnd(state.rules(), path);
  if (heldLevels === 0 || holds(claims, "kept", path)) return undefined;
  const slotLevels = heldLevels & freeLevels(path, claims.tickets, claims.permits);
  if (slotLevels === 0) return undefined;
  const ticket = ticketOf(plan, { path, slotLevels, charge: [] });
  return { ticket, purpose: "kept", permit: undefined };
}

function wantRun(
  plan: Plan,
  path: string,
  kept: readonly PlannedTicket[],
): PlannedTicket | undefined {
  const { claims, metadata } = plan;
  if (holds(claims, "run", path)) return undefined;
  const slotLevels = freeLevels(path, [...claims.tickets, ...kept], claims.permits);
  // After a refused retry, the handler only cleans up.
  const cost = claims.refusal === undefined ? metadata.flow?.cost : undefined;
  const charge = claims.owesStart ? chargeOf(cost ?? []) : [];
  const ticket = ticketOf(plan, { path, slotLevels, charge });
  return { ticket, purpose: "run", permit: undefined };
}

/**
 * Returns the bit set of a limit path's prefixes on which the invocation still needs a slot. It
 * excludes those on which the invocation or one of its permits may already have one, so that it
 * never waits for itself.
 */
function freeLevels(
  path: string,
  tickets: readonly PlannedTicket[],
  permits: readonly Permit[],
): number {
  if (tickets.length + permits.length === 0) return ALL_LEVEL_BITS;
  const taken = [
    ...tickets
      .filter(({ purpose }) => purpose !== "placeholder")
      .flatMap(({ ticket }) =>
        levelsOf(ticket.path).filter((_, depth) => hasLevelBit(ticket.slotLevels, depth)),
      ),
    ...permits.flatMap((permit) => levelsOf(permit.path)),
  ];
  let free = ALL_LEVEL_BITS;
  for (const [depth, level] of levelsOf(path).entries()) {
    if (taken.includes(level)) free &= ~(1 << depth);
  }
  return free;
}

/**
 * Returns the bit set of a limit path's prefixes on which a permit takes a slot: all except those
 * where the invocation already keeps a slot until it ends.
 */
export function slotLevelsOfPermit(path: string, { tickets }: Claims): number {
  return freeLevels(
    path,
    tickets.filter(({ purpose }) => purpose === "kept"),
    [],
  );
}

function holds({ tickets }: Claims, purpose: PlannedTicket["purpose"], path: string): boolean {
  return tickets.some((each) => each.purpose === purpose && each.ticket.path === path);
}

/**
 * Plans the tickets that reacquire the permits recorded in the journal. A retry or restart replays
 * those permits without requesting them, so it must get their capacity before it starts.
 */
function* wantPermits(plan: Plan): Iterable<PlannedTicket> {
  const { claims } = plan;
  if (!claims.owesStart) return;
  const open = permitsToPayAgain(plan.state, plan.id, claims);
  const ticketed = new Set(claims.tickets.map(({ permit }) => permit));
  for (const { name, path, priority } of open) {
    if (ticketed.has(name)) continue;
    const needs = { path, slotLevels: slotLevelsOfPermit(path, claims), charge: [] };
    yield { ticket: ticketOf(plan, needs, priority), purpose: "permit", permit: name };
  }
  for (const path of new Set(open.map((permit) => permit.path))) {
    if (holds(claims, "charge", path)) continue;
    const permits = open.filter((permit) => permit.path === path);
    const charge = permits.reduce<CostAmounts>(
      (sum, { cost }) => addUnits(sum, chargeOf(cost)),
      [],
    );
    const ticket = ticketOf(plan, { path, slotLevels: 0, charge }, permits[0]?.priority);
    yield { ticket, purpose: "charge", permit: undefined };
  }
}

/** Returns the permits in the journal, without those whose steps cannot start again. */
export function permitsToPayAgain(state: PartitionState, id: InvocationId, claims: Claims) {
  const isCancelled = isolatesFailures(state) && hasCancelSignal(state, id);
  const refused = new Set(claims.refusedPermits?.names);
  // The handler has asked for a permit with `calleeId` after the cancellation, to clean up.
  return claims.permits.filter(
    ({ name, completionId, freesOnBackOff, calleeId }) =>
      completionId === undefined &&
      !refused.has(name) &&
      !(isCancelled && (freesOnBackOff || claims.refusal) && calleeId === undefined),
  );
}
