/** The tickets for which an invocation waits, with the places that their homes tell. */
import type { WaitingFor } from "#core/api-types/views";
import { formatTime, type InvocationId } from "#core/model/index";
import { ticketName } from "#core/state-machine/flow-control/limit-tables";
import type { HeldTicket, Ticket } from "#core/state-machine/flow-control/tickets";
import {
  askPlaces,
  type InspectedPartition,
  type LimitWaitRow,
  type PartitionState,
} from "#runtime/partition/index";
import type { Inspected } from "./find-waits.ts";
import type { Moment } from "./invocation-view.ts";

/** By the names of tickets. */
export type Places = ReadonlyMap<string, LimitWaitRow>;

export type LimitWait = Extract<WaitingFor, { readonly kind: "limit" }>;
type Wait = Omit<LimitWait, "since" | "step_index"> & { readonly since?: string };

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
    const asked = await partition.read((state) => askedTickets(state, id));
    tickets.push(...asked.slice(0, TICKETS_MAX).map(({ ticket }) => ticket));
  }
  const places = await askPlaces(homes, tickets);
  if (hidesPlaces !== true) return places;
  const hidden = { position: null, expected_at: null };
  return new Map(Array.from(places, ([name, place]) => [name, { ...place, ...hidden }]));
}

function askedTickets(state: PartitionState, id: InvocationId): readonly HeldTicket[] {
  if (state.invocations.get(id)?.metadata.hasClaims !== true) return [];
  return state.limits.claims.get(id)?.tickets.filter((each) => each.state === "asked") ?? [];
}

function claimsOf({ id, status, state }: Inspected) {
  return status.metadata.hasClaims === true ? state.limits.claims.get(id) : undefined;
}

/** What a start, a resume or a retry waits for. */
export function attemptWaitOf(inspected: Inspected): Wait | undefined {
  const claims = claimsOf(inspected);
  const held = claims?.tickets.find(({ ticket }) => ticket.number === claims.awaited);
  return held?.state === "asked" ? waitOf(held.ticket, inspected.places) : undefined;
}

/** The permits that the handler has asked for and not got. */
export function permitWaitsOf(
  inspected: Inspected,
): readonly { readonly completionId: number; readonly wait: Wait }[] {
  const { permits = [], tickets = [] } = claimsOf(inspected) ?? {};
  const byPermit = new Map(tickets.map(({ permit, ticket }) => [permit, ticket]));
  return permits.flatMap(({ name, completionId }) => {
    const ticket = byPermit.get(name);
    if (completionId === undefined || ticket === undefined) return [];
    return [{ completionId, wait: waitOf(ticket, inspected.places) }];
  });
}

function waitOf(ticket: Ticket, places: Places | undefined): Wait {
  const found = places?.get(ticketName(ticket));
  if (found === undefined) return { kind: "limit", path: ticket.path, limit: null };
  const { path, rule, cause, allows, position, expected_at, sinceMs } = found;
  const limit = cause === "concurrency" ? Number(allows) : null;
  const place = { path, rule, cause, allows, position, expected_at };
  return { kind: "limit", limit, ...place, since: formatTime(sinceMs) };
}
