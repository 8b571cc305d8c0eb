/**
 * Queues that an operator has paused. Their invocations wait under a special path for each queue.
 */
import {
  type InvocationId,
  type InvocationMetadata,
  parseQueueNumber,
  queueNumberOf,
} from "#core/model/index";
import type { PartitionRule, PausedQueueRule } from "../command.ts";
import type { PartitionState } from "../partition-state.ts";

/** The prefix of a paused queue's path. No scope can contain this character. */
export const PAUSED_QUEUE_PREFIX = "#";

/** Returns the rule that pauses a queue, or undefined if the id is malformed. */
export function pauseRuleOfQueue(queueId: string): PausedQueueRule | undefined {
  const number = parseQueueNumber(queueId);
  return number === undefined
    ? undefined
    : { kind: "pause", path: `${PAUSED_QUEUE_PREFIX}${number}` };
}

/** Returns the path under which an invocation waits while its queue is paused. */
export function pausePathOf(id: InvocationId, metadata: InvocationMetadata): string {
  return `${PAUSED_QUEUE_PREFIX}${queueNumberOf({ id, ...metadata })}`;
}

/** Returns the pause path of an invocation if its queue is paused now, and undefined otherwise. */
export function findPausedQueuePath(
  state: PartitionState,
  id: InvocationId,
  metadata: InvocationMetadata,
): string | undefined {
  const rules = state.rules();
  // Fast path: every start checks this, and most clusters have no rules.
  if (rules.length === 0) return undefined;
  const paused = pausedPaths(rules);
  if (paused.size === 0) return undefined;
  const path = pausePathOf(id, metadata);
  return paused.has(path) ? path : undefined;
}

/** Caches the paused paths of each rule list, which every start reads and which rarely changes. */
const known = new WeakMap<readonly PartitionRule[], ReadonlySet<string>>();

/** Paths of all queues that are paused. */
export function pausedPaths(rules: readonly PartitionRule[]): ReadonlySet<string> {
  const found = known.get(rules);
  if (found !== undefined) return found;
  const paused = new Set(rules.flatMap((rule) => (rule.kind === "pause" ? [rule.path] : [])));
  known.set(rules, paused);
  return paused;
}
