/** The tickets for which an invocation waits, with the places that their homes tell. */
import type { WaitingFor } from "#core/api-types/views";
import { formatTime, type InvocationId } from "#core/model/index";
import { ticketName } from "#core/state-machine/flow-control/limit-tables";
import type { Ticket } from "#core/state-machine/flow-control/tickets";
import {
  askPlaces,
  type InspectedPartition,
  type LimitWaitRow,
  type Wait,
  waitOf,
} from "#runtime/partition/index";
import type { Moment } from "./invocation-view.ts";

/** By the names of tickets. */
export type Places = ReadonlyMap<string, LimitWaitRow>;

export type LimitWait = Extract<WaitingFor, { readonly kind: "limit" }>;
type TicketWait = Omit<LimitWait, "since" | "step_index"> & { readonly since?: string };

/** Tickets of one invocation that get a place; a handler may wait for a thousand permits. */
const TICKETS_MAX = 10;

/** Asks nobody unless one of the invocations waits for a limit. */
export async function findPlaces(
  partition: InspectedPartition,
  ids: readonly InvocationId[],
  { homes, hidesPlaces }: Moment,
): Promise<Places> {
  if (homes === undefined) return new Map();
  const tickets: Ticket[] = [];
  for (const id of ids) {
    const wait = await partition.read((state) => waitOf(state, id));
    if (wait !== undefined) tickets.push(...ticketsOf(wait).slice(0, TICKETS_MAX));
  }
  const places = await askPlaces(homes, tickets);
  if (hidesPlaces !== true) return places;
  const hidden = { position: null, expected_at: null };
  return new Map(Array.from(places, ([name, place]) => [name, { ...place, ...hidden }]));
}

function ticketsOf({ reason, permits }: Wait): readonly Ticket[] {
  return reason.kind === "ticket" ? [reason.ticket] : permits.map(({ ticket }) => ticket);
}

export function limitWaitOf(ticket: Ticket, places: Places | undefined): TicketWait {
  const found = places?.get(ticketName(ticket));
  if (found === undefined) return { kind: "limit", path: ticket.path, limit: null };
  const { path, rule, cause, allows, position, expected_at, sinceMs } = found;
  const limit = cause === "concurrency" ? Number(allows) : null;
  const place = { path, rule, cause, allows, position, expected_at };
  return { kind: "limit", limit, ...place, since: formatTime(sinceMs) };
}
