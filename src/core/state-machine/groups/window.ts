/**
 * Adds a call to a debounce or batch. These collect calls for a while, and then run once for all.
 */
import { GROUP_CALLS_MAX, type InvocationId, TIME_MS_MAX } from "#core/model/index";
import type { Timer } from "../command.ts";
import type { Turn } from "../turn.ts";
import { BATCH_NEEDS_LIST_FAILURE, batchFillOf, runBatch, splitBatch } from "./batch.ts";
import type { Group, GroupJoinRequest, GroupMember } from "./group-row.ts";
import { expireRecordOrderWaits } from "./record-order.ts";
import { emptyGroup, newGroupRunId, refuseMember, runNewestMember } from "./runs.ts";

export function joinWindow(turn: Turn, known: Group, message: GroupJoinRequest): void {
  const { targetId: groupId, member, group: policy, handler } = message;
  const { mode, quietMs = Infinity, maxWaitMs = Infinity, itemsMax } = policy;
  if (mode === "batch" && member.call === undefined) {
    refuseMember(turn, member, BATCH_NEEDS_LIST_FAILURE);
    return;
  }
  const fill = (calls: readonly GroupMember[]) =>
    Math.max(
      calls.length / GROUP_CALLS_MAX,
      itemsMax === undefined ? 0 : batchFillOf(calls, itemsMax),
    );
  // Close the window first if this call would overfill it, or if it is already due. Its timer may
  // be late, for example after a leader change.
  const isOver =
    known.window !== undefined &&
    (known.window.dueMs <= turn.nowMs || fill([...known.waiting, member]) > 1);
  if (isOver) closeWindow(turn, groupId, known);
  const group = isOver ? emptyGroup(known.service) : known;
  const waiting = [...group.waiting, member];
  if (fill(waiting) >= 1) {
    closeWindow(turn, groupId, { ...group, waiting });
    return;
  }
  const openedAtMs = group.window?.openedAtMs ?? turn.nowMs;
  const dueMs = Math.min(turn.nowMs + quietMs, openedAtMs + maxWaitMs, TIME_MS_MAX);
  let wakeMs = group.window?.wakeMs;
  if (wakeMs === undefined || wakeMs > dueMs) {
    removeGroupTimer(turn, groupId, group);
    wakeMs = setGroupTimer(turn, groupId, dueMs);
  }
  if (group.window === undefined && handler !== undefined) {
    const timer = { kind: "group", timeMs: wakeMs, groupId } as const;
    turn.effects.push({ kind: "window-opened", service: group.service, handler, mode, timer });
  }
  const window = { openedAtMs, dueMs, wakeMs };
  turn.state.groups.put(groupId, { ...group, waiting, window, handler });
}

/**
 * Handles a group's timer: runs the waiting calls, unless later calls have extended the window. For
 * a row that orders ingested records, it ends the overdue waits instead.
 */
export function fireGroupTimer(
  turn: Turn,
  { groupId, timeMs }: Timer & { readonly kind: "group" },
): void {
  const group = turn.state.groups.get(groupId);
  if (group?.sources !== undefined) expireRecordOrderWaits(turn, groupId, group);
  if (group?.window?.wakeMs !== timeMs) return;
  const { window } = group;
  if (window.dueMs <= Math.max(timeMs, turn.nowMs)) {
    closeWindow(turn, groupId, group);
    return;
  }
  const wakeMs = setGroupTimer(turn, groupId, window.dueMs);
  turn.state.groups.put(groupId, { ...group, window: { ...window, wakeMs } });
}

/** Runs the waiting calls. They move to a separate row, so that the group can collect new calls. */
export function closeWindow(turn: Turn, groupId: InvocationId, group: Group): void {
  const { service, waiting } = group;
  removeGroupTimer(turn, groupId, group);
  turn.state.groups.delete(groupId);
  if (waiting[0]?.call === undefined) {
    runNewestMember(turn, newGroupRunId(turn, groupId), emptyGroup(service), waiting);
    return;
  }
  for (const calls of splitBatch(turn, waiting)) {
    runBatch(turn, newGroupRunId(turn, groupId), { service, waiting: calls });
  }
}

export function setGroupTimer(turn: Turn, groupId: InvocationId, timeMs: number): number {
  const timer = { kind: "group", timeMs, groupId } as const;
  turn.state.timers.add(timer);
  turn.effects.push({ kind: "set-timer", timer });
  return timeMs;
}

export function removeGroupTimer(turn: Turn, groupId: InvocationId, { window }: Group): void {
  if (window !== undefined)
    turn.state.timers.remove({ kind: "group", timeMs: window.wakeMs, groupId });
}
