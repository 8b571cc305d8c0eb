/** Queries to the coordinator partitions of limits, and the inspectors that handle them. */
import type { Clock } from "#base/clock";
import type { LimitPathUsage, LimitQueuePosition } from "#core/api-types/limit-usage";
import { ServerError } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import {
  type QueuedTicket,
  type QueuePosition,
  ticketName,
} from "#core/state-machine/flow-control/limit-tables";
import { hasFairQueueing } from "#core/state-machine/flow-control/slots-and-rules";
import {
  coordinatorIdOf,
  levelsOf,
  limitRootOf,
  type Ticket,
} from "#core/state-machine/flow-control/tickets";
import type { PartitionRule, PartitionState } from "#core/state-machine/index";
import { QUEUED_TICKET_LAYOUT } from "#runtime/partition-store/rows/limit-rows";
import { type Inspector, type InspectorClient, queryInspector } from "../inspection/inspectors.ts";
import { type CoordinatorReader, type LimitUsagePage, readLimitLevelUsage } from "./level-use.ts";
import { QueueForecast } from "./queue-forecast.ts";
import { estimateTicketWait, type ForecastContext } from "./ticket-wait.ts";

/** A call, a retry or a permit that waits for a limit. */
export interface LimitWaitRow extends LimitQueuePosition {
  readonly invocationId: InvocationId;
  readonly limit: string;
  readonly priority: number;
  readonly sinceMs: number;
}

/**
 * A client for querying the coordinator partitions of limits, with the rules that determine which
 * partitions those are.
 */
export type LimitCoordinators = InspectorClient & {
  readonly rules: { readonly known: readonly PartitionRule[] | undefined };
};

const LEVELS = "limits.levels";
const WAITS = "limits.waits";
const POSITIONS = "limits.places";
const WAITS_PER_PAGE = 500;
/**
 * The timeout is short: a queue position only enriches the view of an invocation, which must not
 * wait for a missing leader.
 */
const POSITION_TIMEOUT_MS = 300;

export function limitInspectors(clock: Clock): Readonly<Record<string, Inspector>> {
  const nowMs = () => Math.floor(clock.nowMs());
  return {
    [LEVELS]: (coordinator, after) => readLimitLevelUsage(coordinator, after as string, nowMs()),
    [WAITS]: (coordinator, after) => readWaits(coordinator, after as string, nowMs()),
    [POSITIONS]: ({ read }, names) =>
      read((state) => readPositions(state, names as string[], nowMs())),
  };
}

function forecastContextFor(
  state: PartitionState,
  tickets: readonly Ticket[],
  nowMs: number,
): ForecastContext {
  state.limits.meters.expect(tickets.flatMap(({ path }) => levelsOf(path)));
  return { state, nowMs, forecast: new QueueForecast(state, nowMs) };
}

function rowOf(
  coordinator: ForecastContext,
  { ticket, sinceMs, lane: queue, number }: Waiting,
): LimitWaitRow {
  const { invocationId, path: limit, priority } = ticket;
  return {
    invocationId,
    limit,
    priority,
    sinceMs,
    ...estimateTicketWait(coordinator, ticket, { lane: queue, number }),
  };
}

type Waiting = Pick<QueuedTicket, "ticket" | "sinceMs"> & QueuePosition;

function rowsOf(state: PartitionState, waiting: readonly Waiting[], nowMs: number) {
  if (waiting.length === 0) return [];
  const tickets = waiting.map(({ ticket }) => ticket);
  const coordinator = forecastContextFor(state, tickets, nowMs);
  return waiting.map((each) => rowOf(coordinator, each));
}

async function readWaits(
  coordinator: CoordinatorReader,
  after: string,
  nowMs: number,
): Promise<LimitUsagePage<LimitWaitRow>> {
  const waiting: Waiting[] = [];
  let next: string | null = null;
  for await (const [name, row] of (await coordinator.tables()).scan(QUEUED_TICKET_LAYOUT, after)) {
    const end = name.lastIndexOf("/");
    const position = { lane: name.slice(0, end), number: Number(name.slice(end + 1)) };
    if (waiting.push({ ...row, ...position }) < WAITS_PER_PAGE) continue;
    next = name;
    break;
  }
  return { rows: await coordinator.read((state) => rowsOf(state, waiting, nowMs)), next };
}

function readPositions(state: PartitionState, names: readonly string[], nowMs: number) {
  state.limits.tickets.expect(names);
  const waiting = names.flatMap((name) => {
    const row = state.limits.tickets.get(name);
    return row?.place === undefined ? [] : [{ ...row, ...row.place }];
  });
  const rows = rowsOf(state, waiting, nowMs);
  return waiting.map(({ ticket }, at) => [ticketName(ticket), rows[at]]);
}

/**
 * Returns the partitions that can coordinate a limit for which a rule exists. Empty unless the
 * rules use fair queueing.
 */
export function coordinatorPartitions(coordinators: LimitCoordinators): readonly number[] {
  const rules = coordinators.rules.known ?? [];
  if (!hasFairQueueing(rules)) return [];
  const roots = rules.flatMap((rule) => (rule.kind === "limit" ? [limitRootOf(rule.pattern)] : []));
  if (roots.includes("*")) return coordinators.allPartitionIds;
  return [...new Set(roots.map((root) => coordinators.partitionOf(coordinatorIdOf(root))))];
}

export async function* queryPartitionPages<Row>(
  coordinators: LimitCoordinators,
  name: string,
  partitionIds: readonly number[],
): AsyncIterable<readonly Row[]> {
  for (const partitionId of partitionIds) {
    for (let after: string | null = ""; after !== null;) {
      const page: LimitUsagePage<Row> = await queryInspector(coordinators, {
        partitionId,
        name,
        request: after,
      });
      yield page.rows;
      after = page.next;
    }
  }
}

/**
 * Yields the usage of all limit paths in use, even those without a rule. Yields no page unless the
 * rules use fair queueing.
 */
export function scanLimitLevels(
  coordinators: LimitCoordinators,
): AsyncIterable<readonly LimitPathUsage[]> {
  return queryPartitionPages(
    coordinators,
    LEVELS,
    hasFairQueueing(coordinators.rules.known ?? []) ? coordinators.allPartitionIds : [],
  );
}

export function scanLimitWaits(
  coordinators: LimitCoordinators,
): AsyncIterable<readonly LimitWaitRow[]> {
  return queryPartitionPages(coordinators, WAITS, coordinatorPartitions(coordinators));
}

/**
 * Returns why and how long each ticket waits, by `ticketName`. Omits tickets that no longer wait,
 * and tickets whose coordinator does not respond.
 */
export async function queryTicketPositions(
  coordinators: InspectorClient,
  tickets: readonly Ticket[],
): Promise<ReadonlyMap<string, LimitWaitRow>> {
  const byCoordinator = Map.groupBy(tickets, ({ path }) =>
    coordinators.partitionOf(coordinatorIdOf(path)),
  );
  const responses = Array.from(byCoordinator, async ([partitionId, members]) => {
    const query = { partitionId, name: POSITIONS, request: members.map(ticketName) };
    try {
      return await queryInspector<[string, LimitWaitRow][]>(coordinators, {
        ...query,
        leaderTimeoutMs: POSITION_TIMEOUT_MS,
      });
    } catch (error) {
      if (error instanceof ServerError) return [];
      throw error;
    }
  });
  return new Map((await Promise.all(responses)).flat());
}
