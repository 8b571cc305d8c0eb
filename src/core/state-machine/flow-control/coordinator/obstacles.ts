/**
 * Finds the obstacles that prevent a ticket's grant. Most obstacles stop all tickets of a level.
 * Two stop only some tickets, which then move to a tagged queue so that the rest can pass:
 * - A budget cannot cover a large ticket, but still has at least 1 % left. The ticket is
 *   *deferred*.
 * - Placeholders fill a scope for the new calls that would wait for the same limit next.
 */
import type { Budget, Units } from "#core/model/index";
import type { Turn } from "../../turn.ts";
import { type LimitLevel, ruledLevels } from "../levels.ts";
import { blockName, type LevelBlock } from "../limit-tables.ts";
import { hasLevel, levelsOf, type Ticket } from "../tickets.ts";
import { countOf } from "../units.ts";
import { hasWaitRule } from "../wait-rule.ts";
import { findBlock, readingOf } from "./capacity.ts";
import { headOf } from "./fair-queueing.ts";
import { findSpentBudget, type MeterReading, neededOf, useOfBudget } from "./meter.ts";
import { deferralTag, placeholderTag, readTag, splitCost } from "./queue-names.ts";

type StateAtTime = Pick<Turn, "state" | "nowMs">;

/**
 * Deferred costs are rounded to this many steps of a budget, which bounds a key's deferred queues.
 */
const BUDGET_STEPS = 100;

/** Returns the block that keeps a ticket waiting, or undefined if the ticket fits. */
export function findObstacle(
  turn: StateAtTime,
  ticket: Ticket,
  levels: readonly LimitLevel[],
): LevelBlock | undefined {
  if (!hasWaitRule(turn.state)) return findBlock(turn, ticket, levels);
  return (
    findBudgetBlock(turn, ticket, levels) ??
    findBlock(turn, { ...ticket, mayOverspend: true }, levels) ??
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
    const reading = readingOf(turn, level);
    const budget = findSpentBudget(reading, charge);
    if (budget === undefined) continue;
    const { unit, count } = budget;
    const { untilMs } = useOfBudget(reading, budget);
    const block = { path: level.path, cause: "budget", unit, untilMs } as const;
    if (leftOf(reading, budget) * BUDGET_STEPS < count) return { ...block, tag: "budget" };
    const [needs, step] = [neededOf(charge, budget), Math.ceil(count / BUDGET_STEPS)];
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
    if (!hasLevel(ticket.slotLevels, depth)) continue;
    const common = placeholderTag(depth, ticket);
    const ofDeferred = minCostsAt(turn, blockName(path, common))
      .filter(([unit, count]) => count <= countOf(ticket.nextCost ?? ticket.charge, unit))
      .map((minCost) => placeholderTag(depth, ticket, minCost));
    const tag = [common, ...ofDeferred].find((each) => isFilled(turn, level, each));
    if (tag === undefined) continue;
    return { path, cause: "concurrency", unit: undefined, untilMs: undefined, tag };
  }
  return undefined;
}

/** Returns the minimum costs for which the placeholders of deferred calls count, cheapest first. */
function minCostsAt({ state }: StateAtTime, name: string): readonly Units[number][] {
  return state.flow
    .costedPlaceholders(name)
    .toSorted()
    .map((each) => splitCost(each)[1] as Units[number])
    .sort(([, left], [, right]) => left - right);
}

/** Returns whether slots and placeholders together fill a level for the tickets with this tag. */
function isFilled(
  { state: { flow } }: StateAtTime,
  { path, rule }: LimitLevel,
  tag: string,
): boolean {
  const [common, [unit, cost] = ["", 0]] = splitCost(blockName(path, tag));
  let taken = flow.slotsInUse(path) + flow.slotsInUse(common);
  for (const name of flow.costedPlaceholders(common)) {
    const [ownUnit, minCost] = splitCost(name)[1] as Units[number];
    if (ownUnit === unit && minCost <= cost) taken += flow.slotsInUse(name);
  }
  return rule !== undefined && taken >= rule.concurrency;
}

/** Returns whether a tag's block still applies. Ending it needlessly would touch all its queues. */
export function stillBlocks(
  turn: StateAtTime,
  { path, tag = "", unit, needs }: LevelBlock,
): boolean {
  const level = ruledLevels(turn.state.rules(), path).at(-1) as LimitLevel;
  if (needs === undefined) return isFilled(turn, level, tag);
  const reading = readingOf(turn, level);
  return level.limits.budgets.some((each) => each.unit === unit && leftOf(reading, each) < needs);
}

/**
 * Returns a queue of deferred tickets that must be served before this ticket, if there is one.
 * While a budget is completely unused, its oldest deferred ticket goes first, since even one small
 * ticket could make it wait for another period.
 */
export function findDeferredFirst(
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
    const reading = readingOf(turn, level);
    const unit = readTag(queue)?.unit;
    if (!budgets.some((each) => each.unit === unit && leftOf(reading, each) === each.count))
      continue;
    const first = headOf(state, queue).ticket;
    const block = findObstacle(turn, first, ruledLevels(state.rules(), first.path));
    // A block on a shared rate also stops `ticket`, so the deferred ticket stays first. Other
    // blocks would not stop it.
    const isShared = block?.cause === "rate" && levelsOf(ticket.path).includes(block.path);
    if (block === undefined || isShared) return queue;
  }
  return undefined;
}
