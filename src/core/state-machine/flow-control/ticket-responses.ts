/**
 * Handles the responses of a limit's coordinator to an invocation's tickets: grant, queue or
 * refuse.
 */
import { assert } from "#base/assert";
import { type InvocationId, type InvocationStatus, isWorkflowRun } from "#core/model/index";
import { alwaysRetainsResult, completeRefused, completeUnstarted } from "../completion.ts";
import { reply, send } from "../messages.ts";
import type { Turn } from "../turn.ts";
import { hasRunBefore, startGrantedInvocation } from "./admission.ts";
import { changeClaims, claimsOf, replyToWaitingSends } from "./claims.ts";
import { allowAttempt, requestNextTicket } from "./collect.ts";
import { applyTicketReport, applyTicketRequest } from "./coordinator/limit-coordinator.ts";
import { endLease, lengthenLease, placeholdersOf } from "./leases.ts";
import {
  acceptGrantedPermit,
  applyPermitMaxWait,
  completePermitRequest,
  withLeasedPermits,
} from "./permits.ts";
import { failureOfRefusal } from "./refusal-failure.ts";
import { refuseRetry } from "./refused-retries.ts";
import { returnUnusedTickets } from "./returns.ts";
import { scopeLevelOf } from "./slots-and-rules.ts";
import { chargeOf, permitsToPayAgain, type TicketCollector } from "./ticket-plan.ts";
import {
  type Claims,
  coordinatorIdOf,
  type HeldTicket,
  limitRootOf,
  type Permit,
  type Reservation,
  type TicketMessage,
  type TicketMessageOf,
  type WaitingSend,
} from "./tickets.ts";
import { hasWaitsFeature } from "./wait-rule.ts";

/** A ticket, with the invocation that holds it. */
interface Found {
  readonly id: InvocationId;
  readonly status: InvocationStatus;
  readonly claims: Claims;
  readonly held: HeldTicket;
}

/**
 * The most client requests that can wait for a limit to accept or refuse the same one-way call.
 * They are retries of one request, so there are few.
 */
const SENDERS_MAX = 64;

export function applyTicketMessage(turn: Turn, message: TicketMessage): void {
  if (message.kind === "ask-ticket") applyTicketRequest(turn, message);
  else if (message.kind === "report-ticket") applyTicketReport(turn, message);
  else applyAnswer(turn, message);
}

function applyAnswer(
  turn: Turn,
  message: TicketMessageOf<"grant-ticket" | "queue-ticket" | "refuse-ticket">,
): void {
  const { targetId: id, number } = message;
  const status = turn.state.invocations.get(id);
  const claims = status?.metadata.hasClaims ? turn.state.limits.claims.get(id) : undefined;
  const held = claims?.tickets.find(({ ticket }) => ticket.number === number);
  if (status === undefined || claims === undefined || held === undefined) {
    if (message.kind === "grant-ticket") answerRepeat(turn, message, "unknown");
    return;
  }
  if (held.state === "started" && message.kind === "grant-ticket")
    answerRepeat(turn, message, "started");
  if (held.state !== "asked") return;
  const found = { id, status, claims, held };
  if (message.kind === "grant-ticket") takeGrant(turn, found, message.grantedMs);
  else if (message.kind === "refuse-ticket") takeRefusal(turn, found, message);
  else takeReceipt(turn, found, message);
}

export function ticketCollectorOf(id: InvocationId, status: InvocationStatus): TicketCollector {
  return {
    id,
    metadata: status.metadata,
    isFirst: status.kind === "inboxed" && !hasRunBefore(status),
    isRetry: status.kind === "invoked",
  };
}

/**
 * Handles the coordinator's confirmation that a ticket is queued. The call gives back the slots
 * that it has leased so far if it now waits for a budget. It also does so if it waits for its scope
 * behind another call that gave back a grant there: only the first such call keeps its leased slot.
 */
function takeReceipt(turn: Turn, found: Found, receipt: TicketMessageOf<"queue-ticket">): void {
  const { id, status, claims, held } = found;
  const collector = ticketCollectorOf(id, status);
  replyToWaitingSends(turn, collector);
  if (held.permit !== undefined) applyPermitMaxWait(turn, id, held);
  // Check for the `waits` rule here too, since the coordinator's partition may get that rule before
  // this partition does.
  if (held.ticket.number !== claims.awaited || !hasWaitsFeature(turn.state)) return;
  if (receipt.lacks !== undefined) {
    const tickets = claims.tickets.map((each) =>
      each === held ? { ...held, isDeferred: true } : each,
    );
    changeClaims(turn, id, { tickets });
    endLease(turn, collector, receipt.lacks);
  } else if (receipt.isBehind && limitRootOf(held.ticket.path) === scopeLevelOf(status.metadata)) {
    endLease(turn, collector, "yielded");
  }
}

/**
 * Responds to a duplicate grant by reporting the ticket's start or end again. Usually the
 * coordinator has that report already, but after a restore from snapshots it may not.
 */
function answerRepeat(
  turn: Turn,
  { targetId, number, path }: TicketMessageOf<"grant-ticket">,
  state: "unknown" | "started",
): void {
  const about = { targetId: coordinatorIdOf(path), invocationId: targetId, number, path };
  const report = { hasStarted: state === "started", ends: state === "unknown" };
  send(turn, { kind: "report-ticket", ...about, ...report, outcome: undefined, settlements: [] });
}

function takeGrant(turn: Turn, found: Found, grantedMs: number): void {
  const { id, status, claims, held } = found;
  const granted = { ...held, state: "granted", grantedIndex: turn.logIndex } as const;
  changeClaims(turn, id, {
    tickets: claims.tickets.map((each) => (each === held ? granted : each)),
    reservations: [...claims.reservations, ...reservationsOf(turn, found, grantedMs)],
  });
  if (held.ticket.number !== claims.awaited) {
    acceptGrantedPermit(turn, id, status, granted);
    return;
  }
  const replaced = placeholdersOf(claims).filter(({ ticket }) => ticket.path === held.ticket.path);
  returnUnusedTickets(turn, id, replaced);
  if (held.isDeferred === true) lengthenLease(turn, id, held);
  requestNextTicketOrStart(turn, id, status);
}

/** Requests the next ticket of a waiting invocation, or lets its attempt begin if it has all. */
export function requestNextTicketOrStart(
  turn: Turn,
  id: InvocationId,
  status: InvocationStatus,
): void {
  if (!requestNextTicket(turn, ticketCollectorOf(id, status))) return;
  if (status.kind === "inboxed") {
    startGrantedInvocation(turn, id, status);
    return;
  }
  assert(status.kind === "invoked", "only a start or a retry waits for tickets");
  const delivered = withLeasedPermits(turn, id, status);
  if (delivered !== status) turn.state.invocations.put(id, delivered);
  const grant = allowAttempt(turn, { id, metadata: status.metadata });
  turn.effects.push({ kind: "limits-granted", invocationId: id, token: status.token, grant });
}

function reservationsOf(turn: Turn, found: Found, grantedMs: number): readonly Reservation[] {
  const { id, claims, held } = found;
  const { number, path, charge } = held.ticket;
  if (charge.length === 0) return [];
  if (held.purpose !== "charge")
    return [{ number, path, grantedMs, permit: held.permit, reserved: charge }];
  const isPaid = (name: string) => claims.reservations.some(({ permit }) => permit === name);
  return permitsToPayAgain(turn.state, id, claims)
    .filter((each) => each.path === path && !isPaid(each.name))
    .map(({ name, cost }) => ({ number, path, grantedMs, permit: name, reserved: chargeOf(cost) }));
}

function takeRefusal(turn: Turn, found: Found, refusal: TicketMessageOf<"refuse-ticket">): void {
  const { id, status, claims, held } = found;
  if (held.ticket.isRetry === true) {
    if (refuseRetry(turn, found, refusal) === "goes-on") requestNextTicketOrStart(turn, id, status);
    return;
  }
  const refused = { metadata: status.metadata, isPermit: held.purpose === "permit" };
  const failure = failureOfRefusal(turn.state.rules(), refusal, refused);
  const result = { kind: "failure", failure } as const;
  const tickets = claims.tickets.filter((each) => each !== held);
  if (held.purpose === "permit") {
    const permit = claims.permits.find(({ name }) => name === held.permit) as Permit;
    changeClaims(turn, id, { tickets, permits: claims.permits.filter((each) => each !== permit) });
    completePermitRequest(turn, id, permit, result);
    return;
  }
  assert(status.kind === "inboxed", "only what has never run is refused");
  const { target } = status.metadata;
  const answered = { invocationId: id, target, result, isRefused: true };
  for (const sender of claims.senders ?? []) {
    reply(turn, sender, { kind: "result", ...answered, expiresAtMs: undefined });
  }
  changeClaims(turn, id, { tickets, senders: undefined });
  // An accepted one-way call must not vanish, so store the refusal as its result if no caller is
  // waiting. In data format 5, workflow runs are exempt from this rule.
  const isHeard = status.sinks.length + (claims.senders?.length ?? 0) > 0;
  const isKept = !isHeard && (hasWaitsFeature(turn.state) || !isWorkflowRun(target));
  if (isKept || alwaysRetainsResult(turn, id, status.metadata)) {
    completeRefused(turn, id, status, result);
    return;
  }
  // Forget the client request's identity, so that a retry is treated as a new request instead of
  // getting this refusal.
  const metadata = { ...status.metadata, submission: undefined };
  completeUnstarted(turn, id, { ...status, metadata }, result, true);
}

/**
 * Delays the reply to a send until a limit has accepted or refused its invocation. Returns false if
 * the caller should reply now.
 */
export function deferReplyUntilAdmission(
  turn: Turn,
  id: InvocationId,
  sender: WaitingSend,
): boolean {
  const status = turn.state.invocations.get(id);
  if (status?.kind !== "inboxed" || status.metadata.hasClaims !== true) return false;
  const senders = claimsOf(turn.state, id).senders?.filter(({ epoch }) => epoch === turn.epoch);
  if (senders === undefined || senders.length >= SENDERS_MAX) return false;
  changeClaims(turn, id, { senders: [...senders, sender] });
  return true;
}
