/** The side of an invocation: which tickets it needs before an attempt, and asking for them. */
import { assertPresent } from "#base/assert";
import {
  CALLS,
  type InvocationId,
  type InvocationMetadata,
  isEventService,
  type LimitGrant,
  PRIORITIES,
  type Units,
} from "#core/model/index";
import { reply, send } from "../messages.ts";
import type { PartitionState } from "../partition-state.ts";
import type { Turn } from "../turn.ts";
import { type Level, ruledLevels } from "./levels.ts";
import { limitPaths, takesTurns } from "./limits.ts";
import {
  ALL_LEVELS,
  type Claims,
  hasLevel,
  homeOf,
  levelsOf,
  type Permit,
  rootOf,
  type Ticket,
  type WantedTicket,
} from "./tickets.ts";
import { addUnits } from "./units.ts";

/** An invocation whose metadata has `hasClaims`. */
export interface Claimant {
  readonly id: InvocationId;
  readonly metadata: InvocationMetadata;
}

const NO_CLAIMS: Claims = {
  tickets: [],
  wanted: [],
  reservations: [],
  permits: [],
  awaited: undefined,
  owesStart: false,
  holdsSlots: false,
  goIndex: 0,
  askNumber: undefined,
  senders: undefined,
  used: [],
};

/** False for most invocations, which then cost no row and no message. */
export function needsTickets(state: PartitionState, metadata: InvocationMetadata): boolean {
  if (metadata.hasClaims === true || metadata.flow?.limit !== undefined) return true;
  if (metadata.target.scope === undefined || !takesTurns(state.rules())) return false;
  const path = limitPaths(metadata).at(-1) as string;
  return ruledLevels(state.rules(), path).some(({ rule }) => rule !== undefined);
}

/** Gives an invocation its row of claims unless it has one. The caller stores the metadata. */
export function withClaims(
  turn: Turn,
  { id, metadata }: Claimant,
  initial: Partial<Claims>,
): InvocationMetadata {
  if (metadata.hasClaims === true) return metadata;
  turn.state.limits.claims.set(id, { ...NO_CLAIMS, ...initial });
  return { ...metadata, hasClaims: true };
}

export function claimsOf(state: PartitionState, id: InvocationId): Claims {
  return assertPresent(state.limits.claims.get(id), "an invocation has its claims until it ends");
}

export function changeClaims(turn: Turn, id: InvocationId, change: Partial<Claims>): void {
  turn.state.limits.claims.set(id, { ...claimsOf(turn.state, id), ...change });
}

/** What one start reserves. */
export function chargeOf(cost: Units): Units {
  return addUnits([[CALLS, 1]], cost);
}

/**
 * Begins to ask for what the next attempt needs. All invocations ask limits in one order, so that
 * no two can each hold what the other waits for: first what is only a scope, then others by name.
 *
 * @param isFirst it has never run, so it may be refused
 * @returns true if it needs nothing, and may go at once
 */
export function claim(turn: Turn, claimant: Claimant, isFirst: boolean): boolean {
  const { id, metadata } = claimant;
  const claims = claimsOf(turn.state, id);
  const kind = isFirst ? kindOfNew(metadata) : "again";
  const plan = { turn, claimant, claims, kind } as const;
  const own = ownPaths(metadata);
  const kept = own.flatMap((path) => wantKept(plan, path));
  const runs = own.flatMap((path) => wantRun(plan, path, kept));
  const first = metadata.flow?.isScopeFirst === true ? metadata.target.scope : undefined;
  const permits = wantPermits({ ...plan, kind: "again" });
  const wanted = [...byRoot(kept, first), ...byRoot([...runs, ...permits], first)];
  const isCapped = (path: string) => ruledLevels(turn.state.rules(), path).some(mayRefuse);
  const isUndecided = kind === "new" && metadata.invokedBy.kind === "ingress" && own.some(isCapped);
  changeClaims(turn, id, { wanted, senders: isUndecided ? [] : undefined });
  for (const permit of claims.permits) {
    // A pause has withdrawn the ticket of a permit that the handler still waits for.
    const isAsked = claims.tickets.some((each) => each.permit === permit.name);
    if (permit.completionId !== undefined && !isAsked) askForPermit(turn, id, permit);
  }
  return askNext(turn, id);
}

/** Records of subscriptions and outgoing events have no caller that could try again. */
function kindOfNew({ invokedBy, target }: InvocationMetadata): Ticket["kind"] {
  return invokedBy.kind === "subscription" || isEventService(target.service) ? "patient" : "new";
}

function mayRefuse({ limits, isMetered }: Level): boolean {
  return limits.maxWaiting !== undefined || isMetered;
}

/** A limit with the name of the scope takes the place of the limit key. */
function ownPaths(metadata: InvocationMetadata): readonly string[] {
  const scoped = limitPaths(metadata).at(-1);
  const limit = metadata.flow?.limit;
  if (limit === undefined) return scoped === undefined ? [] : [scoped];
  return scoped === undefined || rootOf(limit) === metadata.target.scope
    ? [limit]
    : [scoped, limit];
}

function byRoot(wanted: readonly WantedTicket[], first?: string): readonly WantedTicket[] {
  const rankOf = ({ ticket: { path } }: WantedTicket) =>
    rootOf(path) === first ? "" : rootOf(path);
  return wanted.toSorted((left, right) => {
    const [one, other] = [rankOf(left), rankOf(right)];
    return Number(one > other) - Number(one < other);
  });
}

interface Plan {
  readonly turn: Turn;
  readonly claimant: Claimant;
  readonly claims: Claims;
  readonly kind: Ticket["kind"];
}

function ticketOf(
  { claimant, kind }: Plan,
  needs: Pick<Ticket, "path" | "slotLevels" | "charge">,
  priority = claimant.metadata.flow?.priority ?? PRIORITIES.usual,
): Ticket {
  return { invocationId: claimant.id, number: 0, priority, kind, ...needs };
}

function wantKept(plan: Plan, path: string): readonly WantedTicket[] {
  if (holds(plan.claims, "kept", path)) return [];
  let slotLevels = 0;
  for (const { limits, depth } of ruledLevels(plan.turn.state.rules(), path)) {
    if (limits.holdsUntilEnd === true) slotLevels |= 1 << depth;
  }
  slotLevels &= freeLevels(path, plan.claims.tickets, plan.claims.permits);
  if (slotLevels === 0) return [];
  const ticket = ticketOf(plan, { path, slotLevels, charge: [] });
  return [{ ticket, purpose: "kept", permit: undefined }];
}

function wantRun(plan: Plan, path: string, kept: readonly WantedTicket[]): readonly WantedTicket[] {
  const { claims, claimant } = plan;
  if (holds(claims, "run", path)) return [];
  const slotLevels = freeLevels(path, [...claims.tickets, ...kept], claims.permits);
  const charge = claims.owesStart ? chargeOf(claimant.metadata.flow?.cost ?? []) : [];
  const ticket = ticketOf(plan, { path, slotLevels, charge });
  return [{ ticket, purpose: "run", permit: undefined }];
}

/** An invocation never waits for a slot on a level where it has one, or a permit of its own may. */
function freeLevels(
  path: string,
  tickets: readonly WantedTicket[],
  permits: readonly Permit[],
): number {
  const taken = [
    ...tickets.flatMap(({ ticket }) =>
      levelsOf(ticket.path).filter((_, depth) => hasLevel(ticket.slotLevels, depth)),
    ),
    ...permits.flatMap((permit) => levelsOf(permit.path)),
  ];
  let free = ALL_LEVELS;
  for (const [depth, level] of levelsOf(path).entries()) {
    if (taken.includes(level)) free &= ~(1 << depth);
  }
  return free;
}

/** A permit takes slots of its own, except where the invocation keeps one until its end. */
function levelsOfPermit(path: string, { tickets }: Claims): number {
  return freeLevels(
    path,
    tickets.filter(({ purpose }) => purpose === "kept"),
    [],
  );
}

function holds({ tickets }: Claims, purpose: WantedTicket["purpose"], path: string): boolean {
  return tickets.some((each) => each.purpose === purpose && each.ticket.path === path);
}

/**
 * The handler replays its permits without asking, so a retry or a restart pays for them again
 * first. They cannot be refused any more.
 */
function wantPermits(plan: Plan): readonly WantedTicket[] {
  const { claims } = plan;
  if (!claims.owesStart) return [];
  const open = claims.permits.filter(({ completionId }) => completionId === undefined);
  const wanted: WantedTicket[] = [];
  const charges = new Map<string, Units>();
  for (const { name, path, cost, priority } of open) {
    charges.set(path, addUnits(charges.get(path) ?? [], chargeOf(cost)));
    if (claims.tickets.some(({ permit }) => permit === name)) continue;
    const ticket = ticketOf(
      plan,
      { path, slotLevels: levelsOfPermit(path, claims), charge: [] },
      priority,
    );
    wanted.push({ ticket, purpose: "permit", permit: name });
  }
  for (const [path, charge] of charges) {
    const { priority } = open.find((permit) => permit.path === path) as Permit;
    const ticket = ticketOf(plan, { path, slotLevels: 0, charge }, priority);
    wanted.push({ ticket, purpose: "charge", permit: undefined });
  }
  return wanted;
}

/** Asks for the next ticket that the attempt needs; true if it has them all. */
export function askNext(turn: Turn, id: InvocationId): boolean {
  const claims = claimsOf(turn.state, id);
  const [first, ...wanted] = claims.wanted;
  const next = first && { ...first, ticket: { ...first.ticket, number: nextNumber(turn) } };
  changeClaims(turn, id, { wanted, awaited: next?.ticket.number });
  if (next === undefined) return true;
  const isForced = passesAtOnce(claims, next);
  ask(turn, next, { isForced, wantsReceipt: claims.senders !== undefined });
  return false;
}

/**
 * A partition that was set back counts from an earlier number, and homes may still have tickets of
 * its lost history. So a number has the time in it, and is drawn only when its ticket is sent.
 */
function nextNumber(turn: Turn): number {
  return Math.floor(turn.nowMs) * 1_024 + turn.state.nextSequence();
}

/** An attempt must not wait for what it has just taken itself, and keeps until it runs. */
export function passesAtOnce(claims: Claims, next: WantedTicket): boolean {
  const { path, charge } = next.ticket;
  return claims.tickets.some(
    ({ ticket, state, purpose }) =>
      state === "granted" &&
      rootOf(ticket.path) === rootOf(path) &&
      (next.purpose === "permit" ? purpose === "permit" : charge.length * ticket.charge.length > 0),
  );
}

/** Asks for a permit that a handler waits for; the attempt goes on meanwhile. */
export function askForPermit(turn: Turn, invocationId: InvocationId, permit: Permit): void {
  const { name, path, priority, cost } = permit;
  const number = nextNumber(turn);
  const slotLevels = levelsOfPermit(path, claimsOf(turn.state, invocationId));
  const needs = { path, slotLevels, charge: chargeOf(cost) };
  const ticket = { invocationId, number, priority, kind: "new", ...needs } as const;
  ask(turn, { ticket, purpose: "permit", permit: name }, { isForced: false, wantsReceipt: false });
}

function ask(
  turn: Turn,
  wanted: WantedTicket,
  how: { readonly isForced: boolean; readonly wantsReceipt: boolean },
): void {
  const { ticket } = wanted;
  const { tickets } = claimsOf(turn.state, ticket.invocationId);
  const held = { ...wanted, state: "asked", grantedIndex: 0 } as const;
  changeClaims(turn, ticket.invocationId, { tickets: [...tickets, held] });
  send(turn, {
    kind: "ask-ticket",
    targetId: homeOf(ticket.path),
    ticket,
    ...how,
    isRepeated: false,
  });
}

/** Notes that the attempt may begin, and returns what the invoker has to know. */
export function letGo(turn: Turn, claimant: Claimant): LimitGrant {
  answerSenders(turn, claimant);
  changeClaims(turn, claimant.id, { owesStart: false, goIndex: turn.logIndex });
  return grantOf(turn, claimant.id, claimsOf(turn.state, claimant.id).askNumber);
}

/** @param askNumber undefined unless this answers a request of the invoker */
export function grantOf(turn: Turn, id: InvocationId, askNumber: number | undefined): LimitGrant {
  const { tickets } = claimsOf(turn.state, id);
  const levels = tickets.flatMap(({ ticket }) => ruledLevels(turn.state.rules(), ticket.path));
  const owesReport = levels.some(({ isMetered }) => isMetered);
  const backOffOn = [...new Set(levels.flatMap(({ limits }) => limits.backOffOn))];
  return { index: turn.logIndex, atMs: turn.nowMs, askNumber, owesReport, backOffOn };
}

/** Tells the sends that wait for a decision that the invocation is accepted. */
export function answerSenders(turn: Turn, { id, metadata }: Claimant): void {
  const { senders } = claimsOf(turn.state, id);
  if (senders === undefined) return;
  const { executionTimeMs } = metadata;
  for (const sender of senders) {
    reply(turn, sender, {
      kind: "submitted",
      invocationId: id,
      executionTimeMs,
      status: sender.status,
    });
  }
  changeClaims(turn, id, { senders: undefined });
}
