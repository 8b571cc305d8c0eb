/**
 * Queues that an operator has paused: their invocations wait at a path of the queue.
 */
import {
  type InvocationId,
  type InvocationMetadata,
  queueNumberIn,
  queueNumberOf,
} from "#core/model/index";
import type { PartitionRule, PauseRule } from "../command.ts";
import type { PartitionState } from "../partition-state.ts";

/** Begins the path of a queue; scopes have no such character. */
export const QUEUE_MARK = "#";

/** The rule that pauses a queue; undefined if nothing has such an id. */
export function pauseOf(queueId: string): PauseRule | undefined {
  const number = queueNumberIn(queueId);
  return number === undefined ? undefined : { kind: "pause", path: `${QUEUE_MARK}${number}` };
}

/** Where an invocation waits until its queue is resumed. */
export function pausePathOf(id: InvocationId, metadata: InvocationMetadata): string {
  return `${QUEUE_MARK}${queueNumberOf({ id, ...metadata })}`;
}

/** The same, if its queue is paused now. */
export function findPause(
  state: PartitionState,
  id: InvocationId,
  metadata: InvocationMetadata,
): string | undefined {
  const rules = state.rules();
  // Every start asks, and most clusters have none.
  if (rules.length === 0) return undefined;
  const paused = pausedPaths(rules);
  if (paused.size === 0) return undefined;
  const path = pausePathOf(id, metadata);
  return paused.has(path) ? path : undefined;
}

/** A rule book is read for every start, and changes rarely. */
const known = new WeakMap<readonly PartitionRule[], ReadonlySet<string>>();

/** Paths of all queues that are paused. */
export function pausedPaths(rules: readonly PartitionRule[]): ReadonlySet<string> {
  const found = known.get(rules);
  if (found !== undefined) return found;
  const paused = new Set(rules.flatMap((rule) => (rule.kind === "pause" ? [rule.path] : [])));
  known.set(rules, paused);
  return paused;
}
