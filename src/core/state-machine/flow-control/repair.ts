/**
 * Repairs tickets after a rollback, which can leave a partition without tickets that another
 * partition has. Invocations repeat their requests and coordinators repeat their grants, which
 * changes nothing where the two agree.
 */
import type { InvocationId } from "#core/model/index";
import type { CommandOf } from "../command.ts";
import { send } from "../messages.ts";
import type { Turn } from "../turn.ts";
import { needsForcedGrant } from "./collect.ts";
import { sendGrant } from "./coordinator/limit-coordinator.ts";
import { coordinatorIdOf } from "./tickets.ts";

export function applyRepeatTickets(turn: Turn, command: CommandOf<"wake-limits">): void {
  const { claimants = [], granted = [] } = command;
  const { claims, tickets } = turn.state.limits;
  claims.expect(claimants);
  tickets.expect(granted);
  for (const id of claimants) requestAgain(turn, id);
  for (const name of granted) {
    const row = tickets.get(name);
    // Resend only grants. A waiting ticket needs no repair: if its invocation has lost it, the
    // invocation gives it back when it is granted.
    if (row !== undefined && row.place === undefined) sendGrant(turn, row.ticket, row.sinceMs);
  }
}

function requestAgain(turn: Turn, id: InvocationId): void {
  const claims = turn.state.limits.claims.get(id);
  if (claims === undefined) return;
  for (const held of claims.tickets) {
    const { ticket } = held;
    const isPending = held.state === "asked";
    const isAwaited = ticket.number === claims.awaited;
    send(turn, {
      kind: "ask-ticket",
      targetId: coordinatorIdOf(ticket.path),
      // If the coordinator has lost a granted ticket, it takes the ticket's slots again, even
      // beyond the limit. The units are not charged again.
      ticket: isPending ? ticket : { ...ticket, charge: [] },
      isForced: !isPending || (isAwaited && needsForcedGrant(turn.state, claims, held)),
      wantsReceipt: isPending && claims.senders !== undefined,
      isRepeated: true,
    });
  }
}
