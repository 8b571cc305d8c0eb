/** Applies the events of an attempt to the limits of its invocation. */
import {
  type AttemptEvent,
  type AttemptFailureReport,
  CONCERNS,
  type InvocationId,
  type InvokedStatus,
} from "#core/model/index";
import type { CommandIssuer, JournalCommandOf } from "../entries/issuer.ts";
import type { Turn } from "../turn.ts";
import { releaseDirectSlots } from "./admission.ts";
import { changeClaims, claimsOf, withClaims } from "./claims.ts";
import { allowAttempt, collectTickets } from "./collect.ts";
import { limitLevelsWithRules } from "./levels.ts";
import {
  type FreedPermits,
  noteBillableStep,
  returnTicketsOnFailure,
  returnUnusedTickets,
} from "./returns.ts";
import type { Permit } from "./tickets.ts";
import { hasWaitsFeature, isolatesFailures, refundsPauses } from "./wait-rule.ts";

/**
 * An invocation with the status `invoked`. Functions may replace `status`, and their caller stores
 * it.
 */
interface Running {
  readonly id: InvocationId;
  status: InvokedStatus;
}

/**
 * Creates the flow-control state (`Claims`) of a running invocation, unless it exists. An
 * invocation that started without limits has none.
 */
export function ensureClaims(turn: Turn, running: Running): void {
  const { id, status } = running;
  if (status.metadata.hasClaims === true) return;
  const holdsSlots = status.metadata.target.scope !== undefined;
  const metadata = withClaims(turn, { id, metadata: status.metadata }, { holdsSlots });
  running.status = { ...status, metadata };
}

/**
 * Drops a report's claim that nothing was billed, if it names a permit that the call lacks. Only
 * the library is known to do all work under a permit in steps, and to name each that fails.
 */
function believedReportOf(
  { state }: Turn,
  { id, pin }: Pick<InvokedStatus, "pin"> & { readonly id: InvocationId },
  report: AttemptFailureReport,
): AttemptFailureReport {
  const { concerns, freesSlots, neverStarted, mayLackSteps } = report;
  if (concerns === undefined || concerns === CONCERNS.handler || concerns === CONCERNS.none) {
    return report;
  }
  const isKnown =
    concerns === CONCERNS.steps
      ? pin?.libraryOrder !== undefined
      : state.limits.claims.get(id)?.permits.some(({ name }) => name === concerns);
  return isKnown ? report : { freesSlots, neverStarted, mayLackSteps };
}

/** Applies what a failed attempt says about its limits, and returns the part that is believed. */
export function applyFailedAttemptToLimits(
  turn: Turn,
  running: Running & Pick<InvokedStatus, "pin">,
  { limits, retry }: Extract<AttemptEvent, { readonly kind: "fail-attempt" }>,
): AttemptFailureReport | undefined {
  if (limits === undefined) return undefined;
  const report = believedReportOf(turn, running, limits);
  const isRefused = (retry?.rejectionCount ?? 0) > 0 && isolatesFailures(turn.state);
  const frees = isRefused ? "after-refusal" : "of-steps";
  applyFailureToLimits(turn, running, report, report.freesSlots ? frees : "none");
  return report;
}

function applyFailureToLimits(
  turn: Turn,
  running: Running,
  note: AttemptFailureReport,
  frees: FreedPermits,
): void {
  ensureClaims(turn, running);
  if (note.freesSlots) releaseDirectSlots(turn, running.id, running.status.metadata);
  returnTicketsOnFailure(turn, running.id, note, frees);
}

/**
 * Requests tickets for a retry. The invoker waits for the grant before it retries after a failure
 * or a change of leader.
 */
export function applyRetryLimitRequest(
  turn: Turn,
  running: Running,
  request: Extract<AttemptEvent, { readonly kind: "ask-limits" }>,
): void {
  const hadClaims = running.status.metadata.hasClaims === true;
  ensureClaims(turn, running);
  const { id } = running;
  const { metadata, token } = running.status;
  changeClaims(turn, id, { askNumber: request.number });
  const { awaited, tickets, holdsSlots, owesStart } = claimsOf(turn.state, id);
  // The invocation is already waiting for a ticket, which an earlier leader requested for this
  // retry.
  if (awaited !== undefined) return;
  // If no failure was recorded for the last attempt, a change of leader must have ended it. Mark it
  // as interrupted.
  const isInterrupted = hadClaims && !owesStart && hasWaitsFeature(turn.state);
  if (isInterrupted) changeClaims(turn, id, { isInterrupted });
  // Free the call's concurrency slots if its retry needs a rate or budget, since a budget could
  // make it wait until tomorrow.
  const needsUnits = tickets.some(({ ticket }) =>
    limitLevelsWithRules(turn.state.rules(), ticket.path).some(({ isMetered }) => isMetered),
  );
  const mayLackSteps = isInterrupted && request.mayLackSteps;
  const note = { freesSlots: needsUnits || holdsSlots, neverStarted: false, mayLackSteps };
  // Permits stay here: if the retry has to wait for units, its lease frees them.
  applyFailureToLimits(turn, running, note, "none");
  if (!collectTickets(turn, { id, metadata, isFirst: false, isRetry: true })) return;
  const grant = allowAttempt(turn, { id, metadata });
  turn.effects.push({ kind: "limits-granted", invocationId: id, token, grant });
}

/**
 * Refunds the tickets of an attempt that is paused before its start. Any other attempt that ends
 * with a pause may have begun a step that the journal lacks, and so pays for its permits.
 */
export function applyPausedAttemptToLimits(
  turn: Turn,
  { id, status: { metadata } }: Running,
  { neverStarted }: Extract<AttemptEvent, { readonly kind: "pause" }>,
): void {
  if (metadata.hasClaims !== true) return;
  if (neverStarted !== true) {
    if (refundsPauses(turn.state)) markPermitsUsed(turn, id);
    return;
  }
  const unused = claimsOf(turn.state, id).tickets.filter(
    ({ purpose, state, mayBeUsed }) => purpose !== "kept" && state === "granted" && !mayBeUsed,
  );
  returnUnusedTickets(turn, id, unused);
}

export function applyAnnouncedStep(turn: Turn, { id, status: { metadata } }: Running): void {
  if (metadata.hasClaims !== true) return;
  if (metadata.flow?.cost.length) noteBillableStep(turn, id);
  markPermitsUsed(turn, id);
}

/** Notes that a step may have begun under each permit that the handler has got. */
function markPermitsUsed(turn: Turn, id: InvocationId): void {
  const { permits } = claimsOf(turn.state, id);
  const mayStart = (permit: Permit) => permit.isUnused && permit.completionId === undefined;
  if (!permits.some(mayStart)) return;
  const used = permits.map((each) => (mayStart(each) ? { ...each, isUnused: undefined } : each));
  changeClaims(turn, id, { permits: used });
}

/** Stores the units that a result reports as used. They are settled when the invocation ends. */
export function storeReportedUsage(
  turn: Turn,
  issuer: CommandIssuer,
  { used }: JournalCommandOf<"output">,
): void {
  if (used !== undefined && issuer.status.metadata.hasClaims === true) {
    changeClaims(turn, issuer.id, { used });
  }
}
