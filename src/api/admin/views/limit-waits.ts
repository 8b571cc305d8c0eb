/**
 * Fetches queue positions and slot holders from the coordinator partitions of limits and groups.
 */
import type { SlotHolder } from "#core/api-types/limit-usage";
import type { WaitingFor } from "#core/api-types/views";
import { ServerError } from "#core/errors/index";
import { formatTime, type InvocationId } from "#core/model/index";
import { ticketName } from "#core/state-machine/flow-control/limit-tables";
import type { Ticket } from "#core/state-machine/flow-control/tickets";
import {
  type GroupWait,
  type InspectedPartition,
  type InvocationWait,
  type LimitWaitRow,
  type PartitionInspection,
  queryCalls,
  queryGroupWaits,
  queryHolders,
  queryTicketPositions,
  waitOf,
} from "#runtime/partition/index";
import {
  isWithinRestrictions,
  type TokenRestrictions,
} from "#security/permissions/token-restrictions";
import type { InspectorContext } from "./invocation-view.ts";

export interface QueuePositions {
  /** The wait of each ticket, by ticket name. */
  readonly tickets?: ReadonlyMap<string, LimitWaitRow>;
  /** The wait of each call in a group, by invocation id. */
  readonly groups?: ReadonlyMap<InvocationId, GroupWait> | undefined;
  /** The holders of slots, by the path of the level. */
  readonly holders?: ReadonlyMap<string, readonly SlotHolder[]> | undefined;
}

export type LimitWait = Extract<WaitingFor, { readonly kind: "limit" }>;
type Seat = Parameters<typeof queryGroupWaits>[1][number];
type TicketWait = Omit<LimitWait, "since" | "step_index"> & { readonly since?: string };

/**
 * Maximum tickets of one invocation whose position is fetched. A handler may wait for a thousand
 * permits.
 */
const TICKETS_MAX = 10;

const HOLDERS_MAX = 5;

/**
 * Fetches the queue positions of invocations. Sends no query unless an invocation waits for a limit
 * or in a group.
 */
export async function findQueuePositions(
  partition: InspectedPartition,
  ids: readonly InvocationId[],
  { coordinators, hidesPlaces, limits }: InspectorContext,
): Promise<QueuePositions> {
  if (coordinators === undefined) return {};
  const tickets: Ticket[] = [];
  const seats: Seat[] = [];
  for (const id of ids) {
    const wait = await partition.read((state) => waitOf(state, id));
    if (wait?.reason.kind === "group") seats.push({ id, homeId: wait.reason.homeId });
    if (wait !== undefined) tickets.push(...ticketsOf(wait).slice(0, TICKETS_MAX));
  }
  const positions = await queryTicketPositions(coordinators, tickets);
  // A node of an earlier version reports only that the client has limits, not which limits.
  const mayName = hidesPlaces !== true || limits !== undefined;
  const groups = mayName
    ? await unlessUnavailable(findRunners(coordinators, seats, limits))
    : undefined;
  if (hidesPlaces !== true) return { tickets: positions, groups };
  const hidden = { position: null, expected_at: null };
  const own = Array.from(positions, ([name, row]) => [name, { ...row, ...hidden }] as const);
  return { tickets: new Map(own), groups };
}

/**
 * Adds the holders of the slots that the tickets wait for. Lists skip this, since it makes the
 * coordinators search.
 */
export async function withHolders(
  positions: QueuePositions,
  { coordinators, hidesPlaces, limits }: InspectorContext,
): Promise<QueuePositions> {
  const full = [...(positions.tickets?.values() ?? [])].filter(
    ({ cause }) => cause === "concurrency",
  );
  if (coordinators === undefined || (hidesPlaces === true && limits === undefined))
    return positions;
  const query = { levels: [...new Set(full.map(({ path }) => path))], grantsMax: HOLDERS_MAX };
  const holders = queryHolders(coordinators, query, (target) =>
    isWithinRestrictions(limits, target),
  );
  return { ...positions, holders: await unlessUnavailable(holders) };
}

/**
 * Fetches the call that will run for each waiter in a group. A group may span keys, so this hides
 * the ids of calls outside the token's limits.
 */
async function findRunners(
  coordinators: PartitionInspection,
  seats: readonly Seat[],
  limits: TokenRestrictions | undefined,
): Promise<ReadonlyMap<InvocationId, GroupWait>> {
  const positions = await queryGroupWaits(coordinators, seats);
  if (limits === undefined) return positions;
  const ids = [...positions.values()].flatMap(({ runner }) => runner ?? []);
  const calls = await queryCalls(coordinators, { ids, isBrief: true });
  return new Map(
    Array.from(positions, ([id, groupWait]) => {
      const call = groupWait.runner && calls.get(groupWait.runner);
      return [
        id,
        call && isWithinRestrictions(limits, call.target)
          ? groupWait
          : { ...groupWait, runner: undefined },
      ];
    }),
  );
}

/**
 * Resolves with undefined if a query to another partition fails. The view then shows less instead
 * of waiting.
 */
export function unlessUnavailable<T>(answer: Promise<T>): Promise<T | undefined> {
  return answer.catch((error: unknown) => {
    if (error instanceof ServerError) return undefined;
    throw error;
  });
}

function ticketsOf({ reason, permits }: InvocationWait): readonly Ticket[] {
  return reason.kind === "ticket" ? [reason.ticket] : permits.map(({ ticket }) => ticket);
}

export function limitWaitOf(ticket: Ticket, positions: QueuePositions | undefined): TicketWait {
  const found = positions?.tickets?.get(ticketName(ticket));
  if (found === undefined) return { kind: "limit", path: ticket.path, limit: null };
  const { path, rule, cause, allows, position, expected_at, resets_at, held_in, sinceMs } = found;
  const limit = cause === "concurrency" ? Number(allows) : null;
  const details = { path, rule, cause, allows, position, expected_at, resets_at, held_in };
  const holders = limit === null ? undefined : positions?.holders?.get(path);
  return {
    kind: "limit",
    limit,
    ...details,
    ...(holders && { holders }),
    since: formatTime(sinceMs),
  };
}
