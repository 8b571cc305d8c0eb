/**
 * The row of an object counts its calls that wait in groups, so that it does not expire meanwhile.
 * It also lists the groups of its key. Their calls have not queued for the key yet, and a later
 * call would overtake them, so that call ends their wait first.
 */
import {
  type InvocationId,
  type InvocationMetadata,
  type InvocationTarget,
  instanceOf,
} from "#core/model/index";
import { dropWaitingExpiry } from "../objects/expiry.ts";
import type { Turn } from "../turn.ts";
import type { Group, Member, OpenGroup } from "./group-row.ts";
import { earlierRunId, runNext } from "./runs.ts";
import { closeWindow } from "./window.ts";

/** With more open groups than this, the oldest one of a key runs early. It bounds a record. */
export const KEY_GROUPS_MAX = 256;

/** Notes that a call of an object begins to wait in its group. */
export function countGroupedCall(turn: Turn, target: InvocationTarget): void {
  const { objects } = turn.state;
  const instance = instanceOf(target);
  const { count = 0, open = [] } = objects.groupedCalls(instance) ?? {};
  objects.setGroupedCalls(instance, { count: count + 1, open });
  const ownerId = objects.lock(instance);
  if (ownerId !== undefined) dropWaitingExpiry(turn, target.service, ownerId);
}

/** Lists a group of a key that a call has joined, unless that call has queued for the key. */
export function listGroup(turn: Turn, target: InvocationTarget, id: InvocationId): void {
  const { objects, groups } = turn.state;
  const instance = instanceOf(target);
  const { count = 0, open = [] } = objects.groupedCalls(instance) ?? {};
  if (!groups.get(id)?.waiting.length || open.some((each) => each.id === id)) return;
  const all = [...open, { id, handler: target.handler }];
  objects.setGroupedCalls(instance, { count, open: all.slice(-KEY_GROUPS_MAX) });
  if (all.length > KEY_GROUPS_MAX) startWaiting(turn, (all[0] as OpenGroup).id);
}

/** Notes that a call no longer waits in its group, if it was counted. */
export function uncountGroupedCall(turn: Turn, { target, flow, seat }: InvocationMetadata): void {
  if (seat?.isCounted !== true) return;
  const { objects, groups } = turn.state;
  const instance = instanceOf(target);
  const { count = 0, open = [] } = objects.groupedCalls(instance) ?? {};
  const rest = open.filter(({ id }) => id !== flow?.group?.id || groups.get(id)?.waiting.length);
  objects.setGroupedCalls(instance, count > 1 ? { count: count - 1, open: rest } : undefined);
}

/** Lets the grouped calls queue for a key that have to run before a new exclusive call. */
export function startEarlierCalls(turn: Turn, call: InvocationMetadata): void {
  const { objects, groups, invocations } = turn.state;
  const { target, flow } = call;
  const open = objects.groupedCalls(instanceOf(target))?.open;
  if (open === undefined) return;
  // The groups of one handler gather side by side, since its metadata has asked for that.
  const others = open.filter(({ handler }) => handler !== target.handler || !flow?.group?.isOfKey);
  groups.require(others.map(({ id }) => id));
  const sender = senderOf(call);
  // A batch that runs early drops no input. Other groups would lose their purpose if a handler
  // that sends to them ended their wait with its own next call, so only the same sender does.
  const goesFirst = ({ id, handler }: OpenGroup) =>
    groups.get(id)?.waiting.some((member) => {
      return member.call !== undefined || member.sender === sender || handler === target.handler;
    });
  const due = others.filter(goesFirst);
  invocations.expect(due.flatMap(({ id }) => nextRunners(groups.get(id)?.waiting ?? [])));
  for (const { id } of due) startWaiting(turn, id);
}

function nextRunners(waiting: readonly Member[]): readonly InvocationId[] {
  return (waiting[0]?.isSequel === true ? waiting : waiting.slice(-1)).map(({ id }) => id);
}

/** Undefined for clients, which Stet cannot tell apart. */
export function senderOf({ invokedBy }: InvocationMetadata): string | undefined {
  if (invokedBy.kind === "subscription") return invokedBy.subscriptionId;
  return invokedBy.kind === "service" ? invokedBy.invocationId : undefined;
}

/** The next runs of a singleton queue for the key, and the last of them becomes its runner. */
function startWaiting(turn: Turn, id: InvocationId): void {
  const { groups } = turn.state;
  const group = groups.get(id);
  if (group === undefined || group.waiting.length === 0) return;
  if (group.window !== undefined) {
    closeWindow(turn, id, group);
    return;
  }
  if (group.runner !== undefined && group.followers.length > 0) {
    groups.put(earlierRunId(id, group.runner), { ...group, waiting: [] });
  }
  for (let rest: Group | undefined = group; rest?.waiting.length; rest = groups.get(id)) {
    runNext(turn, id, rest);
  }
}
