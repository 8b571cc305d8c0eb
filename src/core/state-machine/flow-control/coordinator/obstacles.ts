/**
 * Finds the obstacles that prevent a ticket's grant. Most obstacles stop all tickets of a level.
 * Two stop only some tickets, which then move to a tagged queue so that the rest can pass:
 * - A budget cannot cover a large ticket, but still has at least 1 % left. The ticket is
 *   *deferred*.
 * - Placeholders fill a scope for the new calls that would wait for the same limit next.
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
 * The cost of a ticket that a budget defers is rounded down to one of this many steps of the
 * budget. Each step has its own queue, so this bounds their number.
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
  return (
    findBudgetBlock(turn, ticket, levels) ??
    findCapacityBlock(turn, { ...ticket, mayOverspend: true }, levels) ??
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
 * Returns the cost thresholds of the placeholders under a counter name, cheapest first. A
 * placeholder of a call that a budget has deferred counts only against tickets that cost at least
 * its threshold.
 */
function minCostsAt({ state }: StateAtTime, name: string): readonly CostAmounts[number][] {
  return state.flow
    .costedPlaceholders(name)
    .toSorted()
    .map((each) => splitTagAndMinCost(each)[1] as CostAmounts[number])
    .sort(([, left], [, right]) => left - right);
}

/**
 * Returns whether the slots in use plus the placeholders that count against this tag reach the
 * concurrency of a limit path.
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
 * Returns whether the reason for blocking the queues with a tag still holds. Removing the block
 * needlessly would touch every queue with that tag.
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
 * Returns a queue of deferred tickets that must be served before this ticket, if there is one.
 * While a budget is completely unused, its oldest deferred ticket goes first, since even one small
 * ticket could make it wait for another period.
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
    // A rate that both tickets share also blocks `ticket`, so the deferred ticket stays first. If
    // anything else blocks the deferred ticket, `ticket` may pass.
    const isShared = block?.cause === "rate" && levelsOf(ticket.path).includes(block.path);
    if (block === undefined || isShared) return queue;
  }
  return undefined;
}
