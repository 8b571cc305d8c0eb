/**
 * Handles the outside events that affect an invocation waiting for a limit: its timer, a
 * cancellation, and a change of rules.
 */
import { CANCELED, type InvocationId, type InvocationStatus } from "#core/model/index";
import type { CommandOf, PartitionRule } from "../command.ts";
import type { Turn } from "../turn.ts";
import { releaseDirectSlots } from "./admission.ts";
import { ensureClaims } from "./attempts.ts";
import {
  awaitedTicket,
  changeClaims,
  claimsDeadlineOf,
  claimsOf,
  requestTicket,
} from "./claims.ts";
import { requestOpenPermits } from "./collect.ts";
import { endLease, lacksLease, startLease } from "./leases.ts";
import { limitLevelsWithRules } from "./levels.ts";
import {
  completePermitRequest,
  expirePermitRequests,
  keepDeliveredPermits,
  withdrawPermitRequests,
} from "./permits.ts";
import { returnTicketsOnServiceHold, returnUnusedTickets } from "./returns.ts";
import { hasCancelSignal, levelsHeldUntilEnd } from "./ticket-plan.ts";
import { requestNextTicketOrStart, ticketCollectorOf } from "./ticket-responses.ts";
import {
  type Claims,
  type HeldTicket,
  hasLevelBit,
  isReacquiredPermit,
  limitRootOf,
  type Permit,
} from "./tickets.ts";
import { isServiceHeld } from "./wait-rule.ts";

/**
 * Handles an invocation's flow-control timer: ends its expired lease on slots, and fails requests
 * for permits that have waited too long. Does nothing if the deadline has moved or the timer has
 * fired before.
 */
export function fireClaimsTimer(turn: Turn, id: InvocationId, timeMs: number): void {
  const claims = turn.state.limits.claims.get(id);
  if (claims === undefined || claimsDeadlineOf(claims) !== timeMs) return;
  const status = turn.state.invocations.get(id) as InvocationStatus;
  if (claims.leaseUntilMs === timeMs) {
    const stale = queuedForOwnSlots(claims);
    returnUnusedTickets(turn, id, stale);
    endLease(turn, ticketCollectorOf(id, status), "expired");
    if (stale.length > 0) requestNextTicketOrStart(turn, id, status);
  }
  expirePermitRequests(turn, id, timeMs);
}

/**
 * Returns the tickets that a retry still has queued to reacquire its permits, if it already holds
 * other permits of the same limit. Those tickets must be withdrawn when the retry frees its slots,
 * or they would take the slots that another such retry needs.
 */
function queuedForOwnSlots({ tickets }: Claims): readonly HeldTicket[] {
  const retaken = tickets.filter(isReacquiredPermit);
  const queued = retaken.filter(({ state }) => state === "asked");
  const roots = queued.map(({ ticket }) => limitRootOf(ticket.path));
  const hasSome = (held: HeldTicket) =>
    !queued.includes(held) && roots.includes(limitRootOf(held.ticket.path));
  return retaken.some(hasSome) ? queued : [];
}

/**
 * Stops a cancelled invocation from waiting for limits: its pending permit requests fail, and its
 * next attempt does not wait for a budget.
 *
 * @param signal appends the cancel signal, which the handler has to see before those failures
 * @param selects picks the permit requests that are older than the signal
 */
export function interruptWaitsOnCancel(
  turn: Turn,
  id: InvocationId,
  signal: () => void,
  selects: (permit: Permit) => boolean = () => true,
): void {
  const withdrawn = withdrawPermitRequests(turn, id, selects);
  keepDeliveredPermits(turn, id, selects);
  const awaited = awaitedTicket(claimsOf(turn.state, id));
  signal();
  for (const permit of withdrawn) {
    completePermitRequest(turn, id, permit, { kind: "failure", failure: CANCELED });
  }
  if (awaited !== undefined && awaited.ticket.charge.length > 0 && !awaited.ticket.mayOverspend) {
    requestAgain(turn, id, awaited);
  }
}

function requestAgain(turn: Turn, id: InvocationId, awaited: HeldTicket): void {
  returnUnusedTickets(turn, id, [awaited]);
  requestNextTicketOrStart(turn, id, turn.state.invocations.get(id) as InvocationStatus);
}

/**
 * Returns whether `reviewClaims` may change an invocation's flow-control state under the current
 * rules. The leader proposes a review only for such invocations.
 */
export function claimsNeedReview(rules: readonly PartitionRule[], claims: Claims): boolean {
  const awaited = awaitedTicket(claims);
  const mayBeCancelled =
    claims.permits.some(isOldRequest) ||
    (awaited?.askedMs === undefined && awaited?.ticket.kind === "again");
  return (
    mayBeCancelled ||
    lacksRequest(claims) ||
    lacksLease(rules, claims, claims.goIndex === 0) ||
    waitsBehindUnits(rules, awaited) ||
    claims.tickets.some((held) => isNoLongerKept(rules, held))
  );
}

/**
 * Returns whether a call has given back a permit that its handler still waits for, because its
 * service was held back. Its attempt may have begun before the partition heard of the resume.
 */
function lacksRequest({ permits, tickets, owesStart, awaited }: Claims): boolean {
  if (owesStart || awaited !== undefined) return false;
  const ticketed = new Set(tickets.map(({ permit }) => permit));
  return permits.some(
    ({ name, completionId }) => completionId !== undefined && !ticketed.has(name),
  );
}

/**
 * Returns whether a pending permit request was stored in data format 5. That format stored no
 * request time, and did not withdraw requests on cancellation.
 */
function isOldRequest({ completionId, askedMs }: Permit): boolean {
  return completionId !== undefined && askedMs === undefined;
}

/**
 * Returns whether a resumed call's ticket is in the wrong queue after a rate or budget was added.
 * The call needs only a slot, but waits among new calls, which the rate or budget may block.
 */
function waitsBehindUnits(rules: readonly PartitionRule[], held: HeldTicket | undefined): boolean {
  if (held?.queuesWithStarts !== true) return false;
  return limitLevelsWithRules(rules, held.ticket.path).some(({ isMetered }) => isMetered);
}

function isNoLongerKept(rules: readonly PartitionRule[], { purpose, state, ticket }: HeldTicket) {
  if (purpose !== "kept" || state === "asked") return false;
  return (ticket.slotLevels & levelsHeldUntilEnd(rules, ticket.path)) === 0;
}

/**
 * Applies the current rules to the listed invocations' tickets, after an upgrade or a change of
 * rules. Also frees the capacity of the calls in `held`, whose service a paused cluster holds back.
 */
export function applyReviewClaims(turn: Turn, command: CommandOf<"review-claims">): void {
  const { invocations, limits } = turn.state;
  const { reviewed, held, neverStarted, passing } = command;
  if (passing !== undefined) {
    passLevel(turn, passing.invocationId, passing.level);
    return;
  }
  invocations.expect([...reviewed, ...held]);
  limits.claims.expect([...reviewed, ...held]);
  for (const id of reviewed) if (limits.claims.get(id) !== undefined) reviewClaims(turn, id);
  const unused = new Set(neverStarted);
  for (const id of held) holdBack(turn, id, unused.has(id));
}

/** Replaces the ticket that waits for a slot of a topmost level by one that needs none there. */
function passLevel(turn: Turn, id: InvocationId, level: string): void {
  const claims = turn.state.invocations.get(id) && turn.state.limits.claims.get(id);
  const held = claims && awaitedTicket(claims);
  if (claims === undefined || held?.purpose !== "run") return;
  const { path, slotLevels, isYielded } = held.ticket;
  if (limitRootOf(path) !== level || !hasLevelBit(slotLevels, 0)) return;
  returnUnusedTickets(turn, id, [held]);
  const ticket = { ...held.ticket, slotLevels: slotLevels & ~1 };
  const wantsReceipt = claims.senders !== undefined || isYielded === true;
  changeClaims(turn, id, { awaited: requestTicket(turn, { ...held, ticket }, { wantsReceipt }) });
}

function holdBack(turn: Turn, id: InvocationId, neverStarted: boolean): void {
  const status = turn.state.invocations.get(id);
  if (status?.kind === "invoked") {
    // A call that began before its scope had a rule holds its concurrency slot directly, without a
    // ticket. Free that slot too.
    const running = { id, status };
    ensureClaims(turn, running);
    turn.state.invocations.put(id, running.status);
    releaseDirectSlots(turn, id, running.status.metadata);
  } else if (status?.kind !== "suspended" || status.metadata.hasClaims !== true) {
    return;
  }
  returnTicketsOnServiceHold(turn, id, neverStarted);
}

function reviewClaims(turn: Turn, id: InvocationId): void {
  const { state } = turn;
  const rules = state.rules();
  const status = state.invocations.get(id) as InvocationStatus;
  const collector = ticketCollectorOf(id, status);
  const { tickets, awaited } = claimsOf(state, id);
  const freed = tickets.filter((held) => isNoLongerKept(rules, held));
  if (status.kind === "invoked" || awaited !== undefined) {
    // The rule no longer says `hold until-end` for these slots. The current or next attempt still
    // needs them, so turn them into ordinary slots instead of freeing them.
    const asRun = (held: HeldTicket) => ({ ...held, purpose: "run" }) as const;
    const changed = tickets.map((held) => (freed.includes(held) ? asRun(held) : held));
    if (freed.length > 0) changeClaims(turn, id, { tickets: changed });
  } else {
    returnUnusedTickets(turn, id, freed);
  }
  const isHeld = isServiceHeld(rules, status.metadata.target.service);
  if (status.kind !== "paused" && !isHeld && lacksRequest(claimsOf(state, id)))
    requestOpenPermits(turn, id, true);
  startLease(turn, collector);
  const waiting = awaitedTicket(claimsOf(state, id));
  if (waiting !== undefined && waitsBehindUnits(rules, waiting)) requestAgain(turn, id, waiting);
  if (!collector.isFirst && hasCancelSignal(state, id))
    interruptWaitsOnCancel(turn, id, () => {}, isOldRequest);
}
