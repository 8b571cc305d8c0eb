import { assert } from "#base/assert";
import type { CallFlow, InvocationTarget } from "#core/model/index";
import type { LimitRule, PartitionRule } from "../command.ts";
import type { LimitWaiter } from "../partition-state.ts";
import type { Turn } from "../turn.ts";
import { pausedPaths } from "./paused-queues.ts";
import { limitRootOf } from "./tickets.ts";
import { handlerLimitOf, isHeldServicePath } from "./wait-rule.ts";

/** The fields that determine which slots an invocation holds while it runs. */
export interface SlotHolder {
  readonly target: Pick<InvocationTarget, "scope">;
  readonly limitKey: string | undefined;
  readonly flow?: Pick<CallFlow, "scopeLevel"> | undefined;
}

/** Returns the level under which an invocation's scope counts, if it has a scope. */
export function scopeLevelOf({ target, flow }: SlotHolder): string | undefined {
  return flow?.scopeLevel ?? target.scope;
}

/**
 * Paths of the counters of an invocation: its scope, then one per component of its limit key.
 * Empty for invocations without a scope, which no rule can name.
 */
export function limitPaths(holder: SlotHolder): readonly string[] {
  const level = scopeLevelOf(holder);
  if (level === undefined) return [];
  const { limitKey } = holder;
  const paths = [level];
  if (limitKey === undefined) return paths;
  for (const component of limitKey.split("/")) paths.push(`${paths.at(-1)}/${component}`);
  return paths;
}

/**
 * Returns whether every prefix of the invocation's limit path has a free concurrency slot, or no
 * rule.
 */
export function hasFreeSlots(turn: Turn, limited: SlotHolder): boolean {
  if (turn.state.rules().length === 0) return true;
  return limitPaths(limited).every((path) => hasFreeSlot(turn, path));
}

function hasFreeSlot(turn: Turn, path: string): boolean {
  const rules = turn.state.rules();
  if (pausedPaths(rules).has(path) || isHeldServicePath(rules, path)) return false;
  const rule = matchingRule(rules, path);
  // A rule with fair queueing limits calls through tickets instead, so report a free slot here.
  // Calls still in the old first-come queue then leave it and request a ticket.
  if (rule?.flow !== undefined) return true;
  return rule === undefined || turn.state.flow.slotsInUse(path) < rule.concurrency;
}

/**
 * Takes one concurrency slot on every prefix of the invocation's limit path. Slots are counted even
 * without rules, so that a rule added later starts with an exact count.
 */
export function acquireSlots(turn: Turn, limited: SlotHolder): void {
  for (const path of limitPaths(limited)) {
    turn.state.flow.setSlotsInUse(path, turn.state.flow.slotsInUse(path) + 1);
  }
}

/**
 * Frees an invocation's concurrency slot on every prefix of its limit path. The caller then finds a
 * waiter for them with `nextWaiter`.
 */
export function releaseSlots(turn: Turn, limited: SlotHolder): void {
  for (const path of limitPaths(limited)) {
    const inUse = turn.state.flow.slotsInUse(path);
    assert(inUse > 0, "a released slot was held");
    turn.state.flow.setSlotsInUse(path, inUse - 1);
  }
}

/** Returns the first waiter that has capacity on all its levels, in one scope or in all. */
export function nextWaiter(turn: Turn, scope?: string): LimitWaiter | undefined {
  return turn.state.flow.firstWaiter((path) => hasFreeSlot(turn, path), scope);
}

/** Returns whether the rules use fair queueing with tickets. Either all rules do, or none. */
export function hasFairQueueing(rules: readonly PartitionRule[]): boolean {
  return rules.length > 0 && indexOf(rules).takesTurns;
}

/**
 * Returns whether a flow-control rule may apply to a target's calls, even to those accepted without
 * a limit: either the handler has a limit now, or a rule may match their scope.
 */
export function isTargetLimited(rules: readonly PartitionRule[], target: InvocationTarget) {
  const { scope } = target;
  if (handlerLimitOf(rules, target) !== undefined) return true;
  if (scope === undefined || !hasFairQueueing(rules)) return false;
  const { roots } = indexOf(rules);
  return roots.has(scope) || roots.has("*");
}

/** Most specific rule for a path: literals beat `*`, the leftmost component weighs most. */
export function matchingRule(rules: readonly PartitionRule[], path: string): LimitRule | undefined {
  const components = path.split("/");
  const byPattern = indexOf(rules).byLevel[components.length];
  if (byPattern === undefined) return undefined;
  // Each bit marks a literal component. Count down from all literals to all wildcards, since a
  // larger number is more specific.
  for (let literals = 2 ** components.length - 1; literals >= 0; literals--) {
    const rule = byPattern.get(patternOf(components, literals));
    if (rule !== undefined) return rule;
  }
  return undefined;
}

function patternOf(components: readonly string[], literals: number): string {
  let pattern = "";
  for (let i = 0; i < components.length; i++) {
    const isLiteral = ((literals >> (components.length - 1 - i)) & 1) === 1;
    pattern += `${i === 0 ? "" : "/"}${isLiteral ? components[i] : "*"}`;
  }
  return pattern;
}

interface RuleIndex {
  /** Rules by pattern, in a list indexed by the number of components. */
  readonly byLevel: readonly (ReadonlyMap<string, LimitRule> | undefined)[];
  /** The first components of all patterns. */
  readonly roots: ReadonlySet<string>;
  readonly takesTurns: boolean;
}

/**
 * Caches the index of each rule list, which every request with a scope reads and which rarely
 * changes.
 */
const indexes = new WeakMap<readonly PartitionRule[], RuleIndex>();

function indexOf(rules: readonly PartitionRule[]): RuleIndex {
  const known = indexes.get(rules);
  if (known !== undefined) return known;
  const limits = rules.filter((rule) => rule.kind === "limit");
  const byLevel: Map<string, LimitRule>[] = [];
  for (const rule of limits) {
    const level = rule.pattern.split("/").length;
    byLevel[level] ??= new Map();
    byLevel[level].set(rule.pattern, rule);
  }
  const roots = new Set(limits.map(({ pattern }) => limitRootOf(pattern)));
  const index = { byLevel, roots, takesTurns: limits.some(({ flow }) => flow !== undefined) };
  indexes.set(rules, index);
  return index;
}
