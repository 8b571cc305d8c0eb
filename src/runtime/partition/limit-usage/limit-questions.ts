/** Queries to the coordinator partitions of limits, and the inspectors that handle them. */
import type { Clock } from "#base/clock";
import type { LevelUse, LimitQueuePosition } from "#core/api-types/limits";
import { ServerError } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import {
  type QueuedTicket,
  type QueuePosition,
  ticketName,
} from "#core/state-machine/flow-control/limit-tables";
import { hasFairQueueing } from "#core/state-machine/flow-control/limits";
import {
  coordinatorOf,
  levelsOf,
  rootOf,
  type Ticket,
} from "#core/state-machine/flow-control/tickets";
import type { PartitionRule, PartitionState } from "#core/state-machine/index";
import { QUEUED } from "#runtime/partition-store/limit-rows";
import { askLeader, type Inspector, type PartitionInspection } from "../inspection/inspectors.ts";
import { type Page, type ReadHome, readLevels } from "./level-use.ts";
import { type Home, placeOf } from "./ticket-place.ts";
import { TurnForecast } from "./turn-forecast.ts";

/** A call, a retry or a permit that waits for a limit. */
export interface LimitWaitRow extends LimitQueuePosition {
  readonly invocationId: InvocationId;
  readonly limit: string;
  readonly priority: number;
  readonly sinceMs: number;
}

/** Queries the coordinator partitions of limits. The rules determine which partitions those are. */
export type Homes = PartitionInspection & {
  readonly rules: { readonly known: readonly PartitionRule[] | undefined };
};

const LEVELS = "limits.levels";
const WAITS = "limits.waits";
const PLACES = "limits.places";
const WAITS_PER_PAGE = 500;
/**
 * The timeout is short: a queue position only enriches the view of an invocation, which must not
 * wait for a missing leader.
 */
const PLACE_PATIENCE_MS = 300;

export function limitInspectors(clock: Clock): Readonly<Record<string, Inspector>> {
  const nowMs = () => Math.floor(clock.nowMs());
  return {
    [LEVELS]: (home, after) => readLevels(home, after as string, nowMs()),
    [WAITS]: (home, after) => readWaits(home, after as string, nowMs()),
    [PLACES]: ({ read }, names) => read((state) => readPlaces(state, names as string[], nowMs())),
  };
}

function homeFor(state: PartitionState, tickets: readonly Ticket[], nowMs: number): Home {
  state.limits.meters.expect(tickets.flatMap(({ path }) => levelsOf(path)));
  return { state, nowMs, forecast: new TurnForecast(state, nowMs) };
}

function rowOf(home: Home, { ticket, sinceMs, lane, number }: Waiting): LimitWaitRow {
  const { invocationId, path: limit, priority } = ticket;
  return { invocationId, limit, priority, sinceMs, ...placeOf(home, ticket, { lane, number }) };
}

type Waiting = Pick<QueuedTicket, "ticket" | "sinceMs"> & QueuePosition;

function rowsOf(state: PartitionState, waiting: readonly Waiting[], nowMs: number) {
  if (waiting.length === 0) return [];
  const tickets = waiting.map(({ ticket }) => ticket);
  const home = homeFor(state, tickets, nowMs);
  return waiting.map((each) => rowOf(home, each));
}

async function readWaits(
  home: ReadHome,
  after: string,
  nowMs: number,
): Promise<Page<LimitWaitRow>> {
  const waiting: Waiting[] = [];
  let next: string | null = null;
  for await (const [name, row] of (await home.tables()).scan(QUEUED, after)) {
    const end = name.lastIndexOf("/");
    const place = { lane: name.slice(0, end), number: Number(name.slice(end + 1)) };
    if (waiting.push({ ...row, ...place }) < WAITS_PER_PAGE) continue;
    next = name;
    break;
  }
  return { rows: await home.read((state) => rowsOf(state, waiting, nowMs)), next };
}

function readPlaces(state: PartitionState, names: readonly string[], nowMs: number) {
  state.limits.tickets.expect(names);
  const waiting = names.flatMap((name) => {
    const row = state.limits.tickets.get(name);
    return row?.place === undefined ? [] : [{ ...row, ...row.place }];
  });
  const rows = rowsOf(state, waiting, nowMs);
  return waiting.map(({ ticket }, at) => [ticketName(ticket), rows[at]]);
}

/**
 * Returns the partitions that can coordinate a limit with a rule. Empty unless the rules use fair
 * turns.
 */
export function homesIn(homes: Homes): readonly number[] {
  const rules = homes.rules.known ?? [];
  if (!hasFairQueueing(rules)) return [];
  const roots = rules.flatMap((rule) => (rule.kind === "limit" ? [rootOf(rule.pattern)] : []));
  if (roots.includes("*")) return homes.allPartitionIds;
  return [...new Set(roots.map((root) => homes.partitionOf(coordinatorOf(root))))];
}

export async function* askPages<Row>(
  homes: Homes,
  name: string,
  partitionIds: readonly number[],
): AsyncIterable<readonly Row[]> {
  for (const partitionId of partitionIds) {
    for (let after: string | null = ""; after !== null; ) {
      const page: Page<Row> = await askLeader(homes, { partitionId, name, request: after });
      yield page.rows;
      after = page.next;
    }
  }
}

/**
 * Yields all levels in use, even those without a rule. Yields no page unless the rules use fair
 * turns.
 */
export function scanLevels(homes: Homes): AsyncIterable<readonly LevelUse[]> {
  return askPages(
    homes,
    LEVELS,
    hasFairQueueing(homes.rules.known ?? []) ? homes.allPartitionIds : [],
  );
}

export function scanWaits(homes: Homes): AsyncIterable<readonly LimitWaitRow[]> {
  return askPages(homes, WAITS, homesIn(homes));
}

/**
 * Returns why and how long each ticket waits, by `ticketName`. Omits tickets that no longer wait,
 * and tickets whose coordinator does not respond.
 */
export async function askPlaces(
  homes: PartitionInspection,
  tickets: readonly Ticket[],
): Promise<ReadonlyMap<string, LimitWaitRow>> {
  const byHome = Map.groupBy(tickets, ({ path }) => homes.partitionOf(coordinatorOf(path)));
  const asked = Array.from(byHome, async ([partitionId, members]) => {
    const question = { partitionId, name: PLACES, request: members.map(ticketName) };
    try {
      return await askLeader<[string, LimitWaitRow][]>(homes, {
        ...question,
        patienceMs: PLACE_PATIENCE_MS,
      });
    } catch (error) {
      if (error instanceof ServerError) return [];
      throw error;
    }
  });
  return new Map((await Promise.all(asked)).flat());
}
