/**
 * A partition that was set back may lack tickets that another one has. Both sides say again what
 * they have, which changes nothing where they agree.
 */
import type { InvocationId } from "#core/model/index";
import type { CommandOf } from "../command.ts";
import { send } from "../messages.ts";
import type { Turn } from "../turn.ts";
import { passesAtOnce } from "./collect.ts";
import { sendGrant } from "./home/limit-home.ts";
import { homeOf } from "./tickets.ts";

export function applyRepeatTickets(turn: Turn, command: CommandOf<"wake-limits">): void {
  const { claimants = [], granted = [] } = command;
  const { claims, tickets } = turn.state.limits;
  claims.expect(claimants);
  tickets.expect(granted);
  for (const id of claimants) askAgain(turn, id);
  for (const name of granted) {
    const row = tickets.get(name);
    // A waiting ticket that its invocation does not know comes back when it is granted.
    if (row !== undefined && row.place === undefined) sendGrant(turn, row.ticket, row.sinceMs);
  }
}

function askAgain(turn: Turn, id: InvocationId): void {
  const claims = turn.state.limits.claims.get(id);
  if (claims === undefined) return;
  for (const held of claims.tickets) {
    const { ticket } = held;
    const isAsked = held.state === "asked";
    const isAwaited = ticket.number === claims.awaited;
    send(turn, {
      kind: "ask-ticket",
      targetId: homeOf(ticket.path),
      // A home that has lost a grant counts its slots again, even beyond its limit.
      ticket: isAsked ? ticket : { ...ticket, charge: [] },
      isForced: !isAsked || (isAwaited && passesAtOnce(turn.state, claims, held)),
      wantsReceipt: isAsked && claims.senders !== undefined,
      isRepeated: true,
    });
  }
}
