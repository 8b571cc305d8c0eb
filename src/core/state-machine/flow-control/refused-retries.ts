/** What becomes of a call when a spent budget refuses its retry. */
import { assert } from "#base/assert";
import {
  type AttemptEvent,
  CANCEL_SIGNAL,
  CANCELED,
  type Failure,
  type InvocationId,
  type InvocationResult,
  type InvocationStatus,
} from "#core/model/index";
import { send } from "../messages.ts";
import type { Turn } from "../turn.ts";
import { changeClaims, claimsOf } from "./claims.ts";
import { failureOfRefusal } from "./refusal-failure.ts";
import { permitsToPayAgain } from "./ticket-plan.ts";
import type { HeldTicket, TicketMessageOf } from "./tickets.ts";
import { sparesSends } from "./wait-rule.ts";

type FailedAttempt = Extract<AttemptEvent, { readonly kind: "fail-attempt" }>;

const HANDLER_ERROR = "RT0007";
const CANCEL = { kind: "signal", signal: CANCEL_SIGNAL, result: { kind: "void" } } as const;
const KILL = { kind: "kill" } as const;

interface Refused {
  readonly id: InvocationId;
  readonly status: InvocationStatus;
  readonly held: HeldTicket;
}

/**
 * A handler of the library learns which permits are refused, and fails their steps. No other can be
 * told, so it is cancelled, which lets it undo its work. One without steps has nothing to undo.
 */
export function refuseRetry(
  turn: Turn,
  { id, status, held }: Refused,
  refusal: TicketMessageOf<"refuse-ticket">,
): "goes-on" | "ends" {
  assert(status.kind === "invoked", "a call that leaves the invoker returns its tickets");
  const claims = claimsOf(turn.state, id);
  const permits = permitsToPayAgain(turn.state, id, claims).filter(
    ({ path }) => path === held.ticket.path,
  );
  const isPermit =
    held.purpose === "charge" &&
    status.pin?.libraryOrder !== undefined &&
    permits.every(({ freesOnBackOff }) => freesOnBackOff);
  const { metadata } = status;
  const ending = failureOfRefusal(turn.state.rules(), refusal, { metadata, isPermit: false });
  if (isPermit) {
    const failure = failureOfRefusal(turn.state.rules(), refusal, { metadata, isPermit });
    const isOpen = (name: string) => claims.permits.some((each) => each.name === name);
    const earlier = claims.refusedPermits?.names.filter(isOpen) ?? [];
    const names = [...earlier, ...permits.map(({ name }) => name)];
    changeClaims(turn, id, {
      tickets: claims.tickets.filter((each) => each !== held),
      refusedPermits: { names, failure, ending },
    });
    return "goes-on";
  }
  // The cancellation replaces the ticket that the call still seems to wait for.
  endWith(turn, id, ending, status.journal.commandCount > 1 ? CANCEL : KILL);
  return "ends";
}

/**
 * Ends a call whose attempt has run after a refusal, and has failed without a new entry. It would
 * otherwise go on for free: its permit is not the library's, or it works outside of steps.
 */
export function enforceRefusal(turn: Turn, id: InvocationId, failed: FailedAttempt): void {
  const { refusal, refusedPermits, permits } = claimsOf(turn.state, id);
  const { cause, limits, retry } = failed;
  if (limits?.neverStarted || limits?.word !== undefined) return;
  if ((retry?.failuresSinceEntry ?? 0) < 2 || cause.documentedCode !== HANDLER_ERROR) return;
  if (refusal !== undefined) {
    if (cause.relatedCommandType !== "Run") endWith(turn, id, refusal, KILL);
  } else if (refusedPermits?.names.some((it) => permits.some(({ name }) => name === it))) {
    endWith(turn, id, refusedPermits.ending, CANCEL);
  }
}

function endWith(turn: Turn, id: InvocationId, refusal: Failure, end: typeof CANCEL | typeof KILL) {
  changeClaims(turn, id, { refusal });
  const metadata = turn.state.invocations.get(id)?.metadata;
  // A call that has refused a backend's handler takes these messages only from its own tenant.
  const tenant = metadata?.hasRefusedBackend ? metadata.flow?.tenant : undefined;
  const spared = end.kind === "kill" && { sparesSends: sparesSends(turn.state) };
  send(turn, { targetId: id, tenant, ...end, ...spared });
}

/** Returns the refusal in place of the cancellation that it has caused, or else undefined. */
export function refusalInPlaceOf(
  turn: Turn,
  id: InvocationId,
  result: InvocationResult,
): InvocationResult | undefined {
  if (result.kind !== "failure" || result.failure.code !== CANCELED.code) return undefined;
  const failure = claimsOf(turn.state, id).refusal;
  return failure && { kind: "failure", failure };
}
