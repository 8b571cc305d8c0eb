/**
 * Reports from an invocation to the coordinators of its tickets: starts, outcomes, and returned
 * tickets.
 */
import {
  type AttemptFailureReport,
  type BackOffError,
  CALLS_UNIT,
  CONCERNS,
  type CostAmounts,
  type InvocationId,
} from "#core/model/index";
import { send } from "../messages.ts";
import type { Turn } from "../turn.ts";
import {
  type Claimant,
  changeClaims,
  claimsOf,
  deleteClaims,
  replyToWaitingSends,
} from "./claims.ts";
import { backsOff } from "./levels.ts";
import { chargeOf } from "./ticket-plan.ts";
import {
  type Claims,
  coordinatorIdOf,
  type HeldTicket,
  isReacquiredPermit,
  type Permit,
  type Reservation,
  type TicketOutcome,
  type UsageSettlement,
} from "./tickets.ts";
import { hasWaitsFeature, isolatesFailures, refundsPauses } from "./wait-rule.ts";

/** Describes which tickets to report, which of them end, and with what outcome. */
interface Return {
  readonly selects: (held: HeldTicket) => boolean;
  readonly ends: (held: HeldTicket) => boolean;
  /**
   * Whether the attempt has started to use the granted tickets. A ticket that the handler may have
   * used (`mayBeUsed`) counts as started in any case.
   */
  readonly hasStarted: boolean;
  readonly outcome?: TicketOutcome | ((held: HeldTicket) => TicketOutcome);
  /** The reservations to close, and the units that they have used. */
  readonly settles?: {
    readonly selects: (each: Reservation) => boolean;
    readonly used: Used | ((each: Reservation) => Used);
  };
}

/** The units that were used. `nothing` refunds all that was reserved. */
type Used = CostAmounts | "nothing";

const PASSED: TicketOutcome = { kind: "passed" };
const FAILED: TicketOutcome = { kind: "failed" };
const all = (): boolean => true;
const isGranted = ({ state }: HeldTicket): boolean => state !== "asked";
const isOfAttempt = ({ purpose }: HeldTicket): boolean => purpose === "run" || purpose === "charge";
const isUnusedCharge = ({ purpose, state }: HeldTicket): boolean =>
  purpose === "charge" && state === "granted";

function giveBack(turn: Turn, id: InvocationId, returned: Return): void {
  changeClaims(turn, id, sendReports(turn, id, returned));
}

/** Sends the reports of a return, and returns the tickets and reservations that remain. */
function sendReports(
  turn: Turn,
  id: InvocationId,
  returned: Return,
): Pick<Claims, "tickets" | "reservations"> {
  const { selects, ends, outcome, settles } = returned;
  const claims = claimsOf(turn.state, id);
  let closed = claims.reservations.filter((each) => settles?.selects(each));
  const reservations = claims.reservations.filter((each) => !closed.includes(each));
  const tickets: HeldTicket[] = [];
  const outcomeOf = typeof outcome === "function" ? outcome : () => outcome;
  const report = (about: Pick<Reservation, "number" | "path">, held?: HeldTicket): void => {
    const { number, path } = about;
    const hasStarted = returned.hasStarted || held?.mayBeUsed === true;
    const own = closed.filter((each) => each.number === number);
    closed = closed.filter((each) => each.number !== number);
    // Send no correction for a ticket that never started, since the coordinator refunds its units
    // itself.
    const isReturned = held?.state === "granted" && !hasStarted;
    const settlements = isReturned ? [] : own.flatMap((each) => settlementOf(each, settles?.used));
    if (held === undefined && settlements.length === 0) return;
    send(turn, {
      kind: "report-ticket",
      targetId: coordinatorIdOf(path),
      invocationId: id,
      number,
      path,
      hasStarted: hasStarted && held?.state !== "asked",
      ends: held !== undefined && ends(held),
      outcome: held && isGranted(held) ? outcomeOf(held) : undefined,
      settlements,
    });
  };
  for (const held of claims.tickets) {
    if (selects(held)) report(held.ticket, held);
    if (!selects(held)) tickets.push(held);
    else if (!ends(held)) tickets.push({ ...held, state: "started" });
  }
  // Some reservations of units have no ticket any more, because it ended when the invocation
  // suspended. Report their actual usage too.
  for (let [each] = closed; each !== undefined; [each] = closed) report(each);
  return { tickets, reservations };
}

function settlementOf(
  closed: Reservation,
  usage: Used | ((each: Reservation) => Used) = [],
): UsageSettlement[] {
  const { grantedMs, reserved } = closed;
  const used = typeof usage === "function" ? usage(closed) : usage;
  if (used === "nothing")
    return [{ grantedMs, reserved, used: reserved.map(([unit]) => [unit, 0]) }];
  return used.length === 0 ? [] : [{ grantedMs, reserved, used }];
}

/** Returns a test for the tickets whose limits have to hear of an error. */
function concernedBy({ permits }: Claims, concerns: string | undefined) {
  const named = permits.find(({ name }) => name === concerns);
  return ({ purpose, permit, ticket }: HeldTicket): boolean =>
    concerns === undefined ||
    permit === concerns ||
    (purpose === "run" && concerns === CONCERNS.handler) ||
    (purpose === "charge" && ticket.path === named?.path);
}

/**
 * Reports to the limits' coordinators that work has started under the tickets that charge units and
 * were granted up to the log index `upTo`.
 */
export function reportTicketStarts(turn: Turn, id: InvocationId, upTo: number): void {
  const selects = ({ state, grantedIndex, ticket }: HeldTicket): boolean =>
    state === "granted" && grantedIndex <= upTo && ticket.charge.length > 0;
  giveBack(turn, id, { selects, ends: () => false, hasStarted: true });
}

/**
 * Reports that a step has ended, and the attempt continues. After a back-off error, the limits that
 * it concerns back off.
 */
export function reportStepEnd(turn: Turn, id: InvocationId, error: BackOffError | undefined): void {
  const claims = claimsOf(turn.state, id);
  const reported = { ends: () => false, hasStarted: true };
  if (isolatesFailures(turn.state) && claims.tickets.some(isUnusedCharge)) {
    giveBack(turn, id, { ...reported, selects: isUnusedCharge });
  }
  endReplay(turn, id, claims);
  if (error?.concerns === CONCERNS.handler) noteUnbilledStep(turn, id, claims);
  if (error === undefined) return;
  const isConcerned = concernedBy(claims, error.concerns);
  const selects = (held: HeldTicket): boolean =>
    isGranted(held) && held.purpose !== "kept" && isConcerned(held);
  const outcome = { kind: "rejected", word: error.word, delayMs: error.delayMs } as const;
  giveBack(turn, id, { ...reported, selects, outcome });
}

/** After a step has ended, the release of a permit that was paid again may follow real work. */
function endReplay(turn: Turn, id: InvocationId, { permits, reservations }: Claims): void {
  const isPaidAgain = ({ name, paidMs }: Permit): boolean =>
    paidMs !== undefined && reservations.some(({ permit }) => permit === name);
  if (!permits.some(isPaidAgain)) return;
  const cleared = permits.map((each) =>
    isPaidAgain(each) ? { ...each, paidMs: undefined } : each,
  );
  changeClaims(turn, id, { permits: cleared });
}

/** Counts a step that a call with a cost has announced. A provider may bill for it. */
export function noteBillableStep(turn: Turn, id: InvocationId): void {
  const { billableSteps = 0 } = claimsOf(turn.state, id);
  if (billableSteps > 1 || !isolatesFailures(turn.state)) return;
  changeClaims(turn, id, { billableSteps: billableSteps + 1, used: [] });
}

/** A call whose only step was not billed has used nothing, unless its output says so. */
function noteUnbilledStep(turn: Turn, id: InvocationId, claims: Claims): void {
  const own = claims.reservations.find(({ permit }) => permit === undefined);
  if (own === undefined || claims.billableSteps !== 1) return;
  const units = own.reserved.filter(([unit]) => unit !== CALLS_UNIT);
  changeClaims(turn, id, { billableSteps: undefined, used: units.map(([unit]) => [unit, 0]) });
}

/** Notes on the permits around steps which grants stay spent, for a release in a replay. */
function withPayments(
  turn: Turn,
  permits: readonly Permit[],
  spent: readonly Reservation[],
): readonly Permit[] {
  if (!isolatesFailures(turn.state)) return permits;
  const paid = new Map(spent.map(({ permit, grantedMs }) => [permit, grantedMs]));
  return permits.map((permit) => {
    const paidMs = permit.freesOnBackOff ? paid.get(permit.name) : undefined;
    return paidMs === undefined ? permit : { ...permit, paidMs };
  });
}

/** Says which permits give up their slots while their call backs off. */
export type FreedPermits = "none" | "of-steps" | "after-refusal";

/**
 * Gives back the concurrency slots of an invocation that suspends. It keeps its permits and its
 * reserved units.
 */
export function returnTicketsOnSuspension(turn: Turn, id: InvocationId): void {
  giveBack(turn, id, { selects: isOfAttempt, ends: all, hasStarted: true, outcome: PASSED });
  // Report as started only the tickets that were granted before the attempt began. The handler may
  // not have seen a permit that was granted later.
  reportTicketStarts(turn, id, claimsOf(turn.state, id).goIndex);
  const { tickets } = claimsOf(turn.state, id);
  const isLate = ({ state, ticket }: HeldTicket) => state === "granted" && ticket.charge.length > 0;
  if (!hasWaitsFeature(turn.state) || !tickets.some(isLate)) return;
  const marked = tickets.map((held) => (isLate(held) ? { ...held, mayBeUsed: true } : held));
  changeClaims(turn, id, { tickets: marked });
}

/**
 * Reports a failed attempt, after which the next attempt counts as a new start. The reserved units
 * count as spent, unless the attempt never reached its handler or no provider has billed for it.
 *
 * @param frees for a long back-off, the permits with `freesOnBackOff` give up their slots. After a
 *   provider's refusal, so do those of limits that back off. The retry reacquires them.
 */
export function returnTicketsOnFailure(
  turn: Turn,
  id: InvocationId,
  note: AttemptFailureReport,
  frees: FreedPermits,
): void {
  const claims = claimsOf(turn.state, id);
  const { owesStart, awaited, permits, reservations } = claims;
  const isFreed = ({ freesOnBackOff, path }: Permit): boolean =>
    frees !== "none" &&
    (freesOnBackOff || (frees === "after-refusal" && backsOff(turn.state.rules(), path)));
  const freed = new Set<string | undefined>(permits.filter(isFreed).map(({ name }) => name));
  const { word, delayMs, concerns, spared = [], freesSlots, neverStarted } = note;
  const isConcerned = concernedBy(claims, concerns);
  const ofSteps = new Set(
    permits.flatMap(({ name, freesOnBackOff }) => (freesOnBackOff ? name : [])),
  );
  // The retry reserves the handler's own cost anew, whichever of its steps was refused.
  const isRefused = ({ permit }: Reservation): boolean =>
    concerns === CONCERNS.steps
      ? permit !== undefined && ofSteps.has(permit)
      : word !== undefined &&
        (concerns === undefined || permit === undefined || [concerns, ...spared].includes(permit));
  // A handler starts a step before the journal has it, but not before it has the step's permit.
  const isIdle = ({ isUnused, completionId }: Permit) =>
    isUnused && (!note.mayLackSteps || completionId !== undefined);
  const isUnbilled = (each: Reservation): boolean =>
    isRefused(each) || permits.some((permit) => permit.name === each.permit && isIdle(permit));
  const hasStarted = !neverStarted && !owesStart && awaited === undefined;
  if (neverStarted && hasWaitsFeature(turn.state)) refundAssumedStarts(turn, id);
  giveBack(turn, id, {
    selects: (held) => isGranted(held) && held.purpose !== "kept",
    ends: ({ purpose, permit }) =>
      purpose === "charge" || (purpose === "run" && freesSlots) || freed.has(permit),
    hasStarted,
    outcome: (held) =>
      word !== undefined && isConcerned(held) ? { kind: "rejected", word, delayMs } : FAILED,
    settles: { selects: all, used: (each) => (isUnbilled(each) ? "nothing" : []) },
  });
  const spent = reservations.filter((each) => hasStarted && !isUnbilled(each));
  changeClaims(turn, id, { owesStart: true, permits: withPayments(turn, permits, spent) });
}

/**
 * Refunds the units of an attempt that was reported as started but never ran. The invoker assumes a
 * start after 5 s without a response, but the deployment may still refuse the request.
 */
function refundAssumedStarts(turn: Turn, id: InvocationId): void {
  const { tickets } = claimsOf(turn.state, id);
  const started = tickets.filter((held) => isOfAttempt(held) && held.state === "started");
  const selects = ({ number }: Reservation) =>
    started.some(({ ticket }) => ticket.number === number);
  const settles = { selects, used: "nothing" } as const;
  giveBack(turn, id, { selects: () => false, ends: () => false, hasStarted: false, settles });
}

/** Gives back tickets that no attempt has used, with all that they have reserved. */
export function returnUnusedTickets(
  turn: Turn,
  id: InvocationId,
  unused: readonly HeldTicket[],
): void {
  if (unused.length === 0) return;
  const numbers = new Set(unused.map(({ ticket }) => ticket.number));
  giveBack(turn, id, {
    selects: ({ ticket }) => numbers.has(ticket.number),
    ends: all,
    hasStarted: false,
    settles: { selects: ({ number }) => numbers.has(number), used: "nothing" },
  });
}

/**
 * Gives back the tickets of an invocation that pauses, except for slots under the rule `hold
 * until-end`.
 */
export function returnTicketsOnPause(turn: Turn, id: InvocationId): void {
  halt(turn, id, (held) => held.purpose !== "kept" || !isGranted(held), refundsPauses(turn.state));
}

/**
 * Gives back the tickets of an invocation whose service is held back by a paused cluster, as for a
 * pause. Its pending permit requests stay, since a suspended handler would never repeat them.
 */
export function returnTicketsOnServiceHold(
  turn: Turn,
  id: InvocationId,
  neverStarted: boolean,
): void {
  const { tickets, awaited, owesStart, isInterrupted } = claimsOf(turn.state, id);
  const selects = (held: HeldTicket): boolean =>
    held.ticket.number === awaited ||
    isReacquiredPermit(held) ||
    (isGranted(held) && held.purpose !== "kept");
  if (!tickets.some(selects)) return;
  if (neverStarted) returnUnusedTickets(turn, id, tickets.filter(isOfAttempt));
  // An attempt that the hold cuts off may have begun a step that the journal lacks.
  const mayRun = turn.state.invocations.get(id)?.kind === "invoked";
  const refunds = !mayRun && refundsPauses(turn.state);
  // A suspended call that gets a refund may not pass a spent budget, since others may have used the
  // refund. An admitted attempt still may, or a budget would refuse it as a retry.
  const { permits, reservations } = claimsOf(turn.state, id);
  const isRefunded = refunds && reservations.some((it) => isOfUnusedPermit(it, permits));
  halt(turn, id, selects, refunds);
  const hasPaid = !owesStart && !isRefunded;
  changeClaims(turn, id, { isInterrupted: isInterrupted || hasPaid || undefined });
}

function isOfUnusedPermit({ permit }: Reservation, permits: readonly Permit[]): boolean {
  return permits.some(({ name, isUnused }) => name === permit && isUnused);
}

function halt(turn: Turn, id: InvocationId, selects: Return["selects"], refunds: boolean): void {
  const { owesStart, awaited, used, reservations, permits, tickets } = claimsOf(turn.state, id);
  const hasStarted = !owesStart && awaited === undefined;
  // The handler's output may have reported its usage after a new leader counted the attempt as lost
  // and closed its reservation. Keep that usage, and apply it to the next attempt.
  const isSettled = hasStarted && reservations.some(({ permit }) => permit === undefined);
  const unsettled = isSettled || !hasWaitsFeature(turn.state) ? [] : used;
  // The resume pays for each permit again, so one whose step has not begun is refunded.
  const isIdle = (each: Reservation): boolean => refunds && isOfUnusedPermit(each, permits);
  // Report the actual usage now: the handler may have finished, and the invocation then ends
  // without another attempt.
  const settles: Return["settles"] = {
    selects: (each) => each.permit === undefined || isIdle(each),
    used: (each) => (isIdle(each) ? "nothing" : used),
  };
  giveBack(turn, id, { selects, ends: all, hasStarted, outcome: FAILED, settles });
  const cleared = { wanted: [], reservations: [], awaited: undefined, used: unsettled };
  // A call that waits for its next attempt may hold a permit that the last one has used. If that
  // was a retry, its suspension has ended the ticket that paid.
  const unused = tickets.filter(({ state, mayBeUsed }) => state !== "started" && !mayBeUsed);
  const wasUsed = ({ number }: Reservation): boolean =>
    refunds && unused.every(({ ticket }) => ticket.number !== number);
  const spent = reservations.filter((each) => (hasStarted || wasUsed(each)) && !isIdle(each));
  const paid = withPayments(turn, permits, spent);
  changeClaims(turn, id, { ...cleared, permits: paid, leaseUntilMs: undefined, owesStart: true });
}

/**
 * Gives back all tickets of an invocation that has ended, and deletes its flow-control state
 * (`Claims`).
 */
export function returnTicketsOnEnd(turn: Turn, claimant: Claimant, isSuccess: boolean): void {
  const { id } = claimant;
  replyToWaitingSends(turn, claimant);
  const { owesStart, awaited, used } = claimsOf(turn.state, id);
  sendReports(turn, id, {
    selects: all,
    ends: all,
    hasStarted: !owesStart && awaited === undefined,
    outcome: isSuccess ? PASSED : FAILED,
    settles: { selects: ({ permit }) => permit === undefined, used },
  });
  deleteClaims(turn, id);
}

/**
 * Returns the capacity of a permit that its handler releases, and reports the units that it used.
 */
export function returnPermit(
  turn: Turn,
  id: InvocationId,
  permit: Permit,
  used: CostAmounts,
): void {
  const { name, path, cost, paidMs } = permit;
  const { tickets, reservations } = claimsOf(turn.state, id);
  const paysAgain = (held: HeldTicket) => held.purpose === "charge" && held.ticket.path === path;
  const reservation = reservations.find((each) => each.permit === name);
  const charge = tickets.find(paysAgain);
  // A retry that releases a permit before any step has ended has only replayed that step's result.
  // A late release without amounts may instead give up a step that has run again.
  const isEarly = reservation === undefined || (charge !== undefined && isUnusedCharge(charge));
  const isReplayed = paidMs !== undefined && (isEarly || used.length > 0);
  const paysOthers = reservations.some(
    (it) => it.number === charge?.ticket.number && it !== reservation,
  );
  if (isReplayed) {
    const paid = { number: 0, path, permit: name, grantedMs: paidMs, reserved: chargeOf(cost) };
    changeClaims(turn, id, { reservations: [...reservations, paid] });
  }
  giveBack(turn, id, {
    selects: (held) => held.permit === name || (paysAgain(held) && !(isReplayed && paysOthers)),
    ends: all,
    hasStarted: true,
    outcome: PASSED,
    settles: {
      selects: (each) => each.permit === name,
      used: (each) => (isReplayed && each === reservation ? "nothing" : used),
    },
  });
}
