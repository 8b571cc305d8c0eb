/**
 * Weighted fair queueing of waiting tickets, in a tree of nodes. Each node has a virtual time, and
 * the sibling with the lowest is served next. Serving a ticket advances the time by the ticket's
 * share divided by the node's weight. A node that was idle starts one such step after its parent's
 * current time, so it gains nothing from being idle or from leaving and rejoining.
 */
import { assertPresent } from "#base/assert";
import { PRIORITIES } from "#core/model/index";
import type { PartitionRule } from "../../command.ts";
import type { PartitionState } from "../../partition-state.ts";
import type { Turn } from "../../turn.ts";
import { type LimitLevel, limitLevelsWithRules } from "../levels.ts";
import {
  type FairQueueNode,
  type QueuedTicket,
  type QueuePosition,
  queuedTicketName,
  type TicketQueue,
} from "../limit-tables.ts";
import { ALL_LEVEL_BITS, levelsOf, type Ticket } from "../tickets.ts";
import { unitCountOf } from "../units.ts";
import {
  isRefusableQueue,
  limitPathOfQueueNode,
  queueName,
  type TicketClass,
} from "./queue-names.ts";

/** Each priority has this many times the weight of the next lower priority. */
const PRIORITY_FACTOR = 10;
/**
 * The fair-queueing weight of invocations that have run before. They go ahead of new calls with the
 * same limit path, without starving those.
 */
export const RESUMED_CALL_WEIGHT = 1_000;

/** Appends a ticket to its queue, or to the separate queue for `tag` if one is given. */
export function enqueue(turn: Turn, ticket: Ticket, sinceMs: number, tag?: string): QueuePosition {
  const { nodes, queued } = turn.state.limits;
  const levels = limitLevelsWithRules(turn.state.rules(), ticket.path);
  const name = queueName(ticket, needsUnits(ticket, levels), tag);
  const steps = stepsOf(ticket, levels);
  const before = nodes.get(name)?.lane;
  const number = (before?.last ?? 0) + 1;
  const queue = before ? { ...before, last: number } : newQueue(turn, name, { number, sinceMs });
  queued.set(queuedTicketName(name, number), {
    ticket,
    sinceMs,
    before: number - 1,
    after: number + 1,
  });
  let present = 0;
  for (const [depth, each] of levelsOf(name).entries()) {
    const node = nodes.get(each) ?? {
      waiting: 0,
      turn: present + (steps[depth] as number),
      present: 0,
      sequence: turn.state.nextSequence(),
    };
    nodes.set(each, {
      ...node,
      waiting: node.waiting + 1,
      lane: each === name ? queue : undefined,
    });
    present = node.present;
  }
  return { lane: name, number };
}

/** Returns the first ticket of a queue. */
export function firstQueuedTicket(
  { limits }: PartitionState,
  queue: string,
): QueuePosition & QueuedTicket {
  const number = assertPresent(limits.nodes.get(queue)?.lane, "a lane has a row").first;
  return { lane: queue, number, ...queuedAt(limits, queue, number) };
}

/** Removes a ticket from its queue. Only a `served` ticket advances the virtual times. */
export function dequeue(turn: Turn, position: QueuePosition, how: "served" | "removed"): void {
  const { limits } = turn.state;
  const { ticket } = queuedAt(limits, position.lane, position.number);
  const queue = unlink(turn, position);
  const names = levelsOf(position.lane);
  const rows = names.map((name) => assertPresent(limits.nodes.get(name), "a node has a row"));
  const steps =
    how === "served" && stepsOf(ticket, limitLevelsWithRules(turn.state.rules(), ticket.path));
  const sequence = steps ? turn.state.nextSequence() : 0;
  for (const [depth, name] of names.entries()) {
    const row = rows[depth] as FairQueueNode;
    const left = {
      ...row,
      waiting: row.waiting - 1,
      lane: name === position.lane ? queue : undefined,
    };
    if (left.waiting === 0 || !steps) {
      limits.nodes.set(name, left.waiting === 0 ? undefined : left);
      continue;
    }
    // Move the node's virtual time up to its parent's if it lags. A node that was blocked is thus
    // served once right away, but does not catch up on all the turns that it missed.
    const servedAt = Math.max(row.turn, rows[depth - 1]?.present ?? 0);
    const present = Math.max(row.present, rows[depth + 1]?.turn ?? 0);
    limits.nodes.set(name, {
      ...left,
      turn: servedAt + (steps[depth] as number),
      present,
      sequence,
    });
  }
}

/**
 * After a change of rules, resets the virtual time of each node whose rates or weight changed to
 * its parent's current time. Otherwise a large charge under the old rule would delay the node for
 * many grants.
 */
export function resetVirtualTimes({ state }: Turn, before: readonly PartitionRule[]): void {
  const { nodes } = state.limits;
  const scaleOf = (rules: readonly PartitionRule[], name: string): string =>
    limitLevelsWithRules(rules, limitPathOfQueueNode(name))
      .map(({ limits: { weight, rates } }) => {
        return [weight, ...rates.map(({ count, unit, periodMs }) => `${count}${unit}/${periodMs}`)];
      })
      .join(";");
  for (const [name, node] of nodes.rows) {
    const above = name.includes("/") ? nodes.get(name.slice(0, name.lastIndexOf("/"))) : undefined;
    if (above === undefined || scaleOf(before, name) === scaleOf(state.rules(), name)) continue;
    nodes.set(name, { ...node, turn: above.present });
  }
}

/** Unlinks a ticket and returns the updated queue, or undefined if the queue is now empty. */
function unlink(turn: Turn, { lane: name, number }: QueuePosition): TicketQueue | undefined {
  const { limits } = turn.state;
  const queue = assertPresent(limits.nodes.get(name)?.lane, "a lane has a row");
  const { before, after } = queuedAt(limits, name, number);
  limits.queued.set(queuedTicketName(name, number), undefined);
  if (queue.first === queue.last) return undefined;
  if (number === queue.first) {
    const { sinceMs } = queuedAt(limits, name, after);
    return { ...newQueue(turn, name, { number: after, sinceMs }), last: queue.last };
  }
  const link = (at: number, change: Partial<QueuedTicket>): void =>
    limits.queued.set(queuedTicketName(name, at), { ...queuedAt(limits, name, at), ...change });
  if (number === queue.last) {
    link(before, { after: before + 1 });
    return { ...queue, last: before };
  }
  link(before, { after });
  link(after, { before });
  return queue;
}

function queuedAt(limits: PartitionState["limits"], queue: string, number: number): QueuedTicket {
  return assertPresent(
    limits.queued.get(queuedTicketName(queue, number)),
    "a lane has its tickets",
  );
}

function newQueue(
  turn: Turn,
  name: string,
  { number, sinceMs }: { readonly number: number; readonly sinceMs: number },
): TicketQueue {
  return { first: number, last: number, sinceMs, dueMs: maxWaitDeadlineOf(turn, name, sinceMs) };
}

/**
 * Returns when a ticket that arrived at `sinceMs` exceeds its maximum wait, if the queue has one.
 */
export function maxWaitDeadlineOf(turn: Turn, queue: string, sinceMs: number): number | undefined {
  if (!isRefusableQueue(queue)) return undefined;
  const waitMs = levelWithShortestMaxWait(
    limitLevelsWithRules(turn.state.rules(), limitPathOfQueueNode(queue)),
  )?.limits.maxWaitMs;
  return waitMs === undefined ? undefined : sinceMs + waitMs;
}

/** Returns the level with the shortest `maxWaitMs`. */
export function levelWithShortestMaxWait(levels: readonly LimitLevel[]): LimitLevel | undefined {
  let strictest: LimitLevel | undefined;
  for (const level of levels) {
    const { maxWaitMs = Number.POSITIVE_INFINITY } = level.limits;
    if (maxWaitMs < (strictest?.limits.maxWaitMs ?? Number.POSITIVE_INFINITY)) strictest = level;
  }
  return strictest;
}

/**
 * Returns whether a ticket queues with the tickets that need rate and budget units. Under a path
 * without rate, budget or back-off this is true for all tickets, so that resumed and new calls
 * queue together.
 */
function needsUnits({ charge }: Ticket, levels: readonly LimitLevel[]): boolean {
  return charge.length > 0 || !levels.some(({ isMetered }) => isMetered);
}

export function weightOfClass(each: Omit<TicketClass, "needsUnits">): number {
  // A ticket that needs less than a normal start (only some slots, or no budget) is weighted one
  // priority higher, since its call is finishing started work or holds slots while it waits.
  const isOrdinary = each.slotLevels === ALL_LEVEL_BITS && each.needsBudget;
  return PRIORITY_FACTOR ** (PRIORITIES.max - each.priority + (isOrdinary ? 0 : 1));
}

/** Returns how far a ticket advances the virtual time of each of its nodes, from the root down. */
function stepsOf(ticket: Ticket, levels: readonly LimitLevel[]): readonly number[] {
  const { priority, slotLevels } = ticket;
  const needsBudget = needsUnits(ticket, levels) && ticket.mayOverspend !== true;
  const weights = [
    1,
    weightOfClass({ priority, slotLevels, needsBudget }),
    ...levels.slice(1).map(({ limits }) => limits.weight ?? 1),
    1,
    ticket.kind === "again" || ticket.isYielded === true ? RESUMED_CALL_WEIGHT : 1,
  ];
  // Charge each tree node by the rates that it shares with its siblings. For the root and the
  // ticket-class nodes, those are the rates of the first path component. For lower nodes, they are
  // the rates of all prefixes above.
  return weights.map((weight, depth) => shareOf(ticket, levels, Math.max(1, depth - 1)) / weight);
}

/**
 * Returns a ticket's cost for fair queueing: the milliseconds that the slowest rate on the first
 * `levelCount` prefixes of its path needs to pay for it. Returns 1 if those have no rates.
 */
function shareOf({ charge }: Ticket, levels: readonly LimitLevel[], levelCount: number): number {
  let share = 0;
  for (const { limits, depth } of levels) {
    if (depth >= levelCount) break;
    for (const { unit, count, periodMs } of limits.rates) {
      const cost = Math.max(1, unitCountOf(charge, unit));
      share = Math.max(share, (Math.min(cost, count) * periodMs) / count);
    }
  }
  return share === 0 ? 1 : share;
}
