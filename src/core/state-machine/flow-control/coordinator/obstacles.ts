/**
 * Finds out why a ticket cannot be granted. Usually the reason stops all tickets of a limit path.
 * Two reasons stop only some, which move to a side queue (tag) so that the rest can pass:
 * - A budget has at least 1 % left, but not enough for a large ticket. The ticket is *deferred*.
 * - A scope's slots are taken up by placeholders of calls that wait for another limit. That stops
 *   only new calls that need the same limit next.
 */
import type { Budget, CostAmounts } from "#core/model/index";
import type { Turn } from "../../turn.ts";
import { type LimitLevel, limitLevelsWithRules } from "../levels.ts";
import { blockRowName, type LevelBlock } from "../limit-tables.ts";
import { hasLevelBit, levelsOf, type Ticket } from "../tickets.ts";
import { unitCountOf } from "../units.ts";
import { hasWaitsFeature } from "../wait-rule.ts";
import { findCapacityBlock, meterReadingOf } from "./capacity.ts";
import { firstQueuedTicket } from "./fair-queueing.ts";
import { findSpentBudget, type MeterReading, unitsNeededFor, useOfBudget } from "./meter.ts";
import { deferralTag, parseQueueTag, placeholderTag, splitTagAndMinCost } from "./queue-names.ts";

type StateAtTime = Pick<Turn, "state" | "nowMs">;

/**
 * Tickets that cost more than a budget has left wait in separate queues by cost. The cost is
 * rounded down to a multiple of the budget divided by this number, which bounds the number of
 * queues.
 */
const BUDGET_STEPS = 100;

/**
 * Returns the block (marker of exhausted capacity) that keeps a ticket waiting, or undefined if the
 * ticket fits.
 */
export function findObstacle(
  turn: StateAtTime,
  ticket: Ticket,
  levels: readonly LimitLevel[],
): LevelBlock | undefined {
  if (!hasWaitsFeature(turn.state)) return findCapacityBlock(turn, ticket, levels);
  const { slotLevels, charge } = ticket;
  return (
    findBudgetBlock(turn, ticket, levels) ??
    findCapacityBlock(turn, { slotLevels, charge, mayOverspend: true }, levels) ??
    findPlaceholderBlock(turn, ticket, levels)
  );
}

function findBudgetBlock(
  turn: StateAtTime,
  { charge, mayOverspend }: Ticket,
  levels: readonly LimitLevel[],
): LevelBlock | undefined {
  if (charge.length === 0 || mayOverspend === true) return undefined;
  for (const level of levels.toReversed()) {
    if (level.limits.budgets.length === 0) continue;
    const reading = meterReadingOf(turn, level);
    const budget = findSpentBudget(reading, charge);
    if (budget === undefined) continue;
    const { unit, count } = budget;
    const { untilMs } = useOfBudget(reading, budget);
    const block = { path: level.path, cause: "budget", unit, untilMs } as const;
    if (leftOf(reading, budget) * BUDGET_STEPS < count) return { ...block, tag: "budget" };
    const [needs, step] = [unitsNeededFor(charge, budget), Math.ceil(count / BUDGET_STEPS)];
    return { ...block, needs, tag: deferralTag(level.depth, unit, needs - (needs % step)) };
  }
  return undefined;
}

function leftOf(reading: MeterReading, budget: Budget): number {
  return budget.count - useOfBudget(reading, budget).spent;
}

function findPlaceholderBlock(
  turn: StateAtTime,
  ticket: Ticket,
  levels: readonly LimitLevel[],
): LevelBlock | undefined {
  if (ticket.nextLimit === undefined) return undefined;
  for (const level of levels.toReversed()) {
    const { path, depth } = level;
    if (!hasLevelBit(ticket.slotLevels, depth)) continue;
    const common = placeholderTag(depth, ticket);
    const ofDeferred = minCostsAt(turn, blockRowName(path, common))
      .filter(([unit, count]) => count <= unitCountOf(ticket.nextCost ?? ticket.charge, unit))
      .map((minCost) => placeholderTag(depth, ticket, minCost));
    const tag = [common, ...ofDeferred].find((each) => isFilled(turn, level, each));
    if (tag === undefined) continue;
    return { path, cause: "concurrency", unit: undefined, untilMs: undefined, tag };
  }
  return undefined;
}

/**
 * Returns the cost thresholds of the placeholders under a counter name, lowest first. A placeholder
 * has a threshold if its call waits for a budget, and then occupies its slot only for tickets that
 * cost at least that much.
 */
function minCostsAt({ state }: StateAtTime, name: string): readonly CostAmounts[number][] {
  return state.flow
    .costedPlaceholders(name)
    .toSorted()
    .map((each) => splitTagAndMinCost(each)[1] as CostAmounts[number])
    .sort(([, left], [, right]) => left - right);
}

/**
 * Returns whether a limit path has no free slot for the tickets with this tag. It counts the slots
 * in use, plus the placeholders (stand-ins for freed slots) that apply to those tickets.
 */
function isFilled(
  { state: { flow } }: StateAtTime,
  { path, rule }: LimitLevel,
  tag: string,
): boolean {
  const [common, [unit, cost] = ["", 0]] = splitTagAndMinCost(blockRowName(path, tag));
  let taken = flow.slotsInUse(path) + flow.slotsInUse(common);
  for (const name of flow.costedPlaceholders(common)) {
    const [ownUnit, minCost] = splitTagAndMinCost(name)[1] as CostAmounts[number];
    if (ownUnit === unit && minCost <= cost) taken += flow.slotsInUse(name);
  }
  return rule !== undefined && taken >= rule.concurrency;
}

/**
 * Returns whether the side queues with a tag are still blocked, by a budget or by full slots.
 * Checking this first avoids unblocking them in vain, which would touch every such queue.
 */
export function tagBlockStillApplies(
  turn: StateAtTime,
  { path, tag = "", unit, needs }: LevelBlock,
): boolean {
  const level = limitLevelsWithRules(turn.state.rules(), path).at(-1) as LimitLevel;
  if (needs === undefined) return isFilled(turn, level, tag);
  const reading = meterReadingOf(turn, level);
  return level.limits.budgets.some((each) => each.unit === unit && leftOf(reading, each) < needs);
}

/**
 * Returns a queue whose first ticket must be granted before this one, if any. When a budget is
 * still completely unused, the oldest ticket that was too costly for it goes first. Otherwise even
 * one small ticket could make it wait for another period.
 */
export function findDeferredQueueToServe(
  turn: StateAtTime,
  ticket: Ticket,
  levels: readonly LimitLevel[],
): string | undefined {
  if (ticket.charge.length === 0) return undefined;
  const { state } = turn;
  for (const level of levels) {
    const { budgets } = level.limits;
    const queue = budgets.length > 0 ? state.limits.order.oldestDeferred(level.path) : undefined;
    if (queue === undefined) continue;
    const reading = meterReadingOf(turn, level);
    const unit = parseQueueTag(queue)?.unit;
    if (!budgets.some((each) => each.unit === unit && leftOf(reading, each) === each.count))
      continue;
    const first = firstQueuedTicket(state, queue).ticket;
    const block = findObstacle(turn, first, limitLevelsWithRules(state.rules(), first.path));
    // The costly ticket goes first if it fits, or if it waits only for a rate that `ticket` needs
    // too. If anything else blocks it, `ticket` may pass.
    const isShared = block?.cause === "rate" && levelsOf(ticket.path).includes(block.path);
    if (block === undefined || isShared) return queue;
  }
  return undefined;
}
