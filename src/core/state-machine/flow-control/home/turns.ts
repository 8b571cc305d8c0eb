/**
 * Fair turns. Each node has a virtual time, the sibling with the lowest goes next, and a turn adds
 * the ticket's share divided by the node's weight. A node that was idle begins one such step after
 * the present, so that it neither saves up turns nor gets free ones by coming and going.
 */
import { assertPresent } from "#base/assert";
import { PRIORITIES } from "#core/model/index";
import type { PartitionRule } from "../../command.ts";
import type { PartitionState } from "../../partition-state.ts";
import type { Turn } from "../../turn.ts";
import { type Level, ruledLevels } from "../levels.ts";
import {
  type Lane,
  placeName,
  type QueuedTicket,
  type QueuePlace,
  type TurnNode,
} from "../limit-tables.ts";
import { ALL_LEVELS, levelsOf, type Ticket } from "../tickets.ts";
import { countOf } from "../units.ts";
import { isNewLane, laneName, pathOfNode, type TicketClass } from "./lane-names.ts";

/** Each priority has this many times the turns of the next lower one. */
const PRIORITY_FACTOR = 10;
/** Invocations that have run go before the new ones of their key, without stopping them. */
export const AGAIN_WEIGHT = 1_000;

/** Puts a ticket at the end of its lane, or of the one with a tag. */
export function enqueue(turn: Turn, ticket: Ticket, sinceMs: number, tag?: string): QueuePlace {
  const { nodes, queued } = turn.state.limits;
  const levels = ruledLevels(turn.state.rules(), ticket.path);
  const name = laneName(ticket, needsUnits(ticket, levels), tag);
  const steps = stepsOf(ticket, levels);
  const before = nodes.get(name)?.lane;
  const number = (before?.last ?? 0) + 1;
  const lane = before ? { ...before, last: number } : laneOf(turn, name, { number, sinceMs });
  queued.set(placeName(name, number), { ticket, sinceMs, before: number - 1, after: number + 1 });
  let present = 0;
  for (const [depth, each] of levelsOf(name).entries()) {
    const node = nodes.get(each) ?? {
      waiting: 0,
      turn: present + (steps[depth] as number),
      present: 0,
      sequence: turn.state.nextSequence(),
    };
    nodes.set(each, { ...node, waiting: node.waiting + 1, lane: each === name ? lane : undefined });
    present = node.present;
  }
  return { lane: name, number };
}

/** The first ticket of a lane. */
export function headOf({ limits }: PartitionState, lane: string): QueuePlace & QueuedTicket {
  const number = assertPresent(limits.nodes.get(lane)?.lane, "a lane has a row").first;
  return { lane, number, ...queuedAt(limits, lane, number) };
}

/** Takes a ticket out of its lane. Only one that is `served` uses up a turn. */
export function dequeue(turn: Turn, place: QueuePlace, how: "served" | "removed"): void {
  const { limits } = turn.state;
  const { ticket } = queuedAt(limits, place.lane, place.number);
  const lane = unlink(turn, place);
  const names = levelsOf(place.lane);
  const rows = names.map((name) => assertPresent(limits.nodes.get(name), "a node has a row"));
  const steps = how === "served" && stepsOf(ticket, ruledLevels(turn.state.rules(), ticket.path));
  const sequence = steps ? turn.state.nextSequence() : 0;
  for (const [depth, name] of names.entries()) {
    const row = rows[depth] as TurnNode;
    const left = { ...row, waiting: row.waiting - 1, lane: name === place.lane ? lane : undefined };
    if (left.waiting === 0 || !steps) {
      limits.nodes.set(name, left.waiting === 0 ? undefined : left);
      continue;
    }
    // A node that a block has passed over gets one turn at once, and not all that it has missed.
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
 * Moves the nodes whose rates or weights have changed to the present. A step under an old, slow
 * rate would otherwise last for many turns under the new one, and so would one of an old weight.
 */
export function restartTurns({ state }: Turn, before: readonly PartitionRule[]): void {
  const { nodes } = state.limits;
  const scaleOf = (rules: readonly PartitionRule[], name: string): string =>
    ruledLevels(rules, pathOfNode(name))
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

/** The lane without a ticket; undefined if that was its last. */
function unlink(turn: Turn, { lane: name, number }: QueuePlace): Lane | undefined {
  const { limits } = turn.state;
  const lane = assertPresent(limits.nodes.get(name)?.lane, "a lane has a row");
  const { before, after } = queuedAt(limits, name, number);
  limits.queued.set(placeName(name, number), undefined);
  if (lane.first === lane.last) return undefined;
  if (number === lane.first) {
    const { sinceMs } = queuedAt(limits, name, after);
    return { ...laneOf(turn, name, { number: after, sinceMs }), last: lane.last };
  }
  const link = (at: number, change: Partial<QueuedTicket>): void =>
    limits.queued.set(placeName(name, at), { ...queuedAt(limits, name, at), ...change });
  if (number === lane.last) {
    link(before, { after: before + 1 });
    return { ...lane, last: before };
  }
  link(before, { after });
  link(after, { before });
  return lane;
}

function queuedAt(limits: PartitionState["limits"], lane: string, number: number): QueuedTicket {
  return assertPresent(limits.queued.get(placeName(lane, number)), "a lane has its tickets");
}

function laneOf(
  turn: Turn,
  name: string,
  { number, sinceMs }: { readonly number: number; readonly sinceMs: number },
): Lane {
  return { first: number, last: number, sinceMs, dueMs: dueMsOf(turn, name, sinceMs) };
}

/** When a ticket of a lane has waited too long. */
export function dueMsOf(turn: Turn, lane: string, sinceMs: number): number | undefined {
  if (!isNewLane(lane)) return undefined;
  const waitMs = strictestWait(ruledLevels(turn.state.rules(), pathOfNode(lane)))?.limits.maxWaitMs;
  return waitMs === undefined ? undefined : sinceMs + waitMs;
}

/** The level with the shortest `maxWaitMs`. */
export function strictestWait(levels: readonly Level[]): Level | undefined {
  let strictest: Level | undefined;
  for (const level of levels) {
    const { maxWaitMs = Number.POSITIVE_INFINITY } = level.limits;
    if (maxWaitMs < (strictest?.limits.maxWaitMs ?? Number.POSITIVE_INFINITY)) strictest = level;
  }
  return strictest;
}

/** Where no level counts units, a resumed invocation takes turns like any other. */
function needsUnits({ charge }: Ticket, levels: readonly Level[]): boolean {
  return charge.length > 0 || !levels.some(({ isMetered }) => isMetered);
}

export function weightOfClass(each: Omit<TicketClass, "needsUnits">): number {
  // The other classes finish what has begun, or hold slots while they wait.
  const isOrdinary = each.slotLevels === ALL_LEVELS && each.needsBudget;
  return PRIORITY_FACTOR ** (PRIORITIES.max - each.priority + (isOrdinary ? 0 : 1));
}

/** What a ticket adds to the virtual time of each of its nodes, from the top. */
function stepsOf(ticket: Ticket, levels: readonly Level[]): readonly number[] {
  const { priority, slotLevels } = ticket;
  const needsBudget = needsUnits(ticket, levels) && ticket.mayOverspend !== true;
  const weights = [
    1,
    weightOfClass({ priority, slotLevels, needsBudget }),
    ...levels.slice(1).map(({ limits }) => limits.weight ?? 1),
    1,
    ticket.kind === "again" || ticket.isYielded === true ? AGAIN_WEIGHT : 1,
  ];
  // The top and the class compete for the first level, and each key for the levels above it.
  return weights.map((weight, depth) => shareOf(ticket, levels, Math.max(1, depth - 1)) / weight);
}

/** How long the scarcest rate of the first levels needs for a ticket, in ms; 1 without rates. */
function shareOf({ charge }: Ticket, levels: readonly Level[], levelCount: number): number {
  let share = 0;
  for (const { limits, depth } of levels) {
    if (depth >= levelCount) break;
    for (const { unit, count, periodMs } of limits.rates) {
      const cost = Math.max(1, countOf(charge, unit));
      share = Math.max(share, (Math.min(cost, count) * periodMs) / count);
    }
  }
  return share === 0 ? 1 : share;
}
