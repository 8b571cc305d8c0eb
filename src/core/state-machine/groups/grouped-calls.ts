/**
 * Tracks the calls of an object that wait in groups. The object's row counts them, so that the
 * object does not expire meanwhile. The row also lists the groups of the key. Their calls have not
 * queued for the key yet, so a later call ends their wait first instead of overtaking them.
 */
import {
  type InvocationId,
  type InvocationMetadata,
  type InvocationTarget,
  serviceInstanceKeyOf,
} from "#core/model/index";
import { cancelWaitingExpiryCall } from "../objects/expiry.ts";
import type { Turn } from "../turn.ts";
import type { Group, GroupMember, OpenGroup } from "./group-row.ts";
import { earlierRunRowId, startNextSingletonRun } from "./runs.ts";
import { closeWindow } from "./window.ts";

/** If a key has more open groups than this, the oldest runs early. This bounds a record's work. */
export const KEY_GROUPS_MAX = 256;

/** Counts a call of an object that begins to wait in its group. */
export function countGroupedCall(turn: Turn, target: InvocationTarget): void {
  const { objects } = turn.state;
  const instance = serviceInstanceKeyOf(target);
  const { count = 0, open = [] } = objects.groupedCalls(instance) ?? {};
  objects.setGroupedCalls(instance, { count: count + 1, open });
  const ownerId = objects.lock(instance);
  if (ownerId !== undefined) cancelWaitingExpiryCall(turn, target.service, ownerId);
}

/**
 * Lists a call group in the row of its object key, so that later calls for that key do not overtake
 * it. Does nothing if no call waits in the group.
 */
export function addOpenGroupToKey(turn: Turn, target: InvocationTarget, id: InvocationId): void {
  const { objects, groups } = turn.state;
  const instance = serviceInstanceKeyOf(target);
  const { count = 0, open = [] } = objects.groupedCalls(instance) ?? {};
  if (!groups.get(id)?.waiting.length || open.some((each) => each.id === id)) return;
  const all = [...open, { id, handler: target.handler }];
  objects.setGroupedCalls(instance, { count, open: all.slice(-KEY_GROUPS_MAX) });
  if (all.length > KEY_GROUPS_MAX) startWaiting(turn, (all[0] as OpenGroup).id);
}

/** Stops counting a call that no longer waits in its group, if it was counted. */
export function uncountGroupedCall(turn: Turn, { target, flow, seat }: InvocationMetadata): void {
  if (seat?.isCounted !== true) return;
  const { objects, groups } = turn.state;
  const instance = serviceInstanceKeyOf(target);
  const { count = 0, open = [] } = objects.groupedCalls(instance) ?? {};
  const rest = open.filter(({ id }) => id !== flow?.group?.id || groups.get(id)?.waiting.length);
  objects.setGroupedCalls(instance, count > 1 ? { count: count - 1, open: rest } : undefined);
}

/** Moves the grouped calls that must run before a new exclusive call into the key's queue. */
export function flushEarlierGroups(turn: Turn, call: InvocationMetadata): void {
  const { objects, groups, invocations } = turn.state;
  const { target, flow } = call;
  const open = objects.groupedCalls(serviceInstanceKeyOf(target))?.open;
  if (open === undefined) return;
  // If the new call is grouped too, do not flush the groups of its own handler: one handler's
  // groups are meant to collect calls at the same time.
  const others = open.filter(({ handler }) => handler !== target.handler || !flow?.group?.isOfKey);
  groups.require(others.map(({ id }) => id));
  const sender = senderIdOf(call);
  // Any new call flushes a batch, since running early drops no input. A debounce or singleton would
  // be useless if every call flushed it, so only a call from the same sender or to the same handler
  // does.
  const goesFirst = ({ id, handler }: OpenGroup) =>
    groups.get(id)?.waiting.some((member) => {
      return member.call !== undefined || member.sender === sender || handler === target.handler;
    });
  const due = others.filter(goesFirst);
  invocations.expect(due.flatMap(({ id }) => nextRunners(groups.get(id)?.waiting ?? [])));
  for (const { id } of due) startWaiting(turn, id);
}

function nextRunners(waiting: readonly GroupMember[]): readonly InvocationId[] {
  return (waiting[0]?.isSequel === true ? waiting : waiting.slice(-1)).map(({ id }) => id);
}

/** Returns the id of a call's sender, or undefined for clients, which Stet cannot tell apart. */
export function senderIdOf({ invokedBy }: InvocationMetadata): string | undefined {
  if (invokedBy.kind === "subscription") return invokedBy.subscriptionId;
  return invokedBy.kind === "service" ? invokedBy.invocationId : undefined;
}

/**
 * Starts the waiting calls of a group early. A debounce or batch closes its window. A singleton
 * puts all its pending runs into the object key's queue, and records the last as its runner.
 */
function startWaiting(turn: Turn, id: InvocationId): void {
  const { groups } = turn.state;
  const group = groups.get(id);
  if (group === undefined || group.waiting.length === 0) return;
  if (group.window !== undefined) {
    closeWindow(turn, id, group);
    return;
  }
  if (group.runner !== undefined && group.followers.length > 0) {
    groups.put(earlierRunRowId(id, group.runner), { ...group, waiting: [] });
  }
  for (let rest: Group | undefined = group; rest?.waiting.length; rest = groups.get(id)) {
    startNextSingletonRun(turn, id, rest);
  }
}
