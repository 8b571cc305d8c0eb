/**
 * Adds a call to a debounce or batch. These collect calls for a while, and then run once for all.
 */
import { GROUP_CALLS_MAX, type InvocationId, TIME_MS_MAX } from "#core/model/index";
import type { Timer } from "../command.ts";
import type { Turn } from "../turn.ts";
import { cutToFit, fillOf, NO_LIST, runBatch } from "./batch.ts";
import type { Group, Joining, Member } from "./group-row.ts";
import { wakeOrder } from "./record-order.ts";
import { emptyGroup, newRunId, refuse, runNewest } from "./runs.ts";

export function joinWindow(turn: Turn, known: Group, message: Joining): void {
  const { targetId: homeId, member, group: policy, handler } = message;
  const { mode, quietMs = Infinity, maxWaitMs = Infinity, itemsMax } = policy;
  if (mode === "batch" && member.call === undefined) {
    refuse(turn, member, NO_LIST);
    return;
  }
  const fill = (calls: readonly Member[]) =>
    Math.max(calls.length / GROUP_CALLS_MAX, itemsMax === undefined ? 0 : fillOf(calls, itemsMax));
  // The timer may be late, for example after a leader change.
  const isOver =
    known.window !== undefined &&
    (known.window.dueMs <= turn.nowMs || fill([...known.waiting, member]) > 1);
  if (isOver) closeWindow(turn, homeId, known);
  const group = isOver ? emptyGroup(known.service) : known;
  const waiting = [...group.waiting, member];
  if (fill(waiting) >= 1) {
    closeWindow(turn, homeId, { ...group, waiting });
    return;
  }
  const openedAtMs = group.window?.openedAtMs ?? turn.nowMs;
  const dueMs = Math.min(turn.nowMs + quietMs, openedAtMs + maxWaitMs, TIME_MS_MAX);
  let wakeMs = group.window?.wakeMs;
  if (wakeMs === undefined || wakeMs > dueMs) {
    removeTimer(turn, homeId, group);
    wakeMs = setTimer(turn, homeId, dueMs);
  }
  if (group.window === undefined && handler !== undefined) {
    const timer = { kind: "group", timeMs: wakeMs, groupId: homeId } as const;
    turn.effects.push({ kind: "window-opened", service: group.service, handler, mode, timer });
  }
  const window = { openedAtMs, dueMs, wakeMs };
  turn.state.groups.put(homeId, { ...group, waiting, window, handler });
}

/** Handles a group's timer: runs the waiting calls, unless later calls have extended the window. */
export function wakeGroup(
  turn: Turn,
  { groupId, timeMs }: Timer & { readonly kind: "group" },
): void {
  const group = turn.state.groups.get(groupId);
  if (group?.sources !== undefined) wakeOrder(turn, groupId, group);
  if (group?.window?.wakeMs !== timeMs) return;
  const { window } = group;
  if (window.dueMs <= Math.max(timeMs, turn.nowMs)) {
    closeWindow(turn, groupId, group);
    return;
  }
  const wakeMs = setTimer(turn, groupId, window.dueMs);
  turn.state.groups.put(groupId, { ...group, window: { ...window, wakeMs } });
}

/** Runs the waiting calls. They move to a separate row, so that the group can collect new calls. */
export function closeWindow(turn: Turn, homeId: InvocationId, group: Group): void {
  const { service, waiting } = group;
  removeTimer(turn, homeId, group);
  turn.state.groups.delete(homeId);
  if (waiting[0]?.call === undefined) {
    runNewest(turn, newRunId(turn, homeId), emptyGroup(service), waiting);
    return;
  }
  for (const calls of cutToFit(turn, waiting)) {
    runBatch(turn, newRunId(turn, homeId), { service, waiting: calls });
  }
}

export function setTimer(turn: Turn, groupId: InvocationId, timeMs: number): number {
  const timer = { kind: "group", timeMs, groupId } as const;
  turn.state.timers.add(timer);
  turn.effects.push({ kind: "set-timer", timer });
  return timeMs;
}

export function removeTimer(turn: Turn, groupId: InvocationId, { window }: Group): void {
  if (window !== undefined)
    turn.state.timers.remove({ kind: "group", timeMs: window.wakeMs, groupId });
}
