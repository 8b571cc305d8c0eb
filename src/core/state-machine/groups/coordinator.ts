/** Handles calls that join or leave a group, in the group's coordinator partition. */
import type { Turn } from "../turn.ts";
import { sendBatchResultParts } from "./batch.ts";
import type { GroupJoinRequest, GroupMember, GroupMessage } from "./group-row.ts";
import { dropHeldBackCall } from "./record-order.ts";
import {
  earlierRunRowId,
  emptyGroup,
  runNewestMember,
  sendResultToFollowers,
  startNextSingletonRun,
} from "./runs.ts";
import { joinSingleton } from "./singleton.ts";
import { joinWindow, removeGroupTimer } from "./window.ts";

export function joinGroup(turn: Turn, message: GroupJoinRequest): void {
  const group = turn.state.groups.get(message.targetId) ?? emptyGroup(message.service);
  const { mode } = message.group;
  if (mode === "debounce" || mode === "batch") joinWindow(turn, group, message);
  else joinSingleton(turn, group, message);
}

/**
 * Removes an ended call from its group. If it was the runner, shares its result and starts the next
 * run. The message may be a duplicate, or name a call that the group no longer has.
 */
export function leaveGroup(
  turn: Turn,
  { targetId, member, result, hasRun }: GroupMessage & { readonly kind: "leave-group" },
): void {
  const { groups } = turn.state;
  const isOther = ({ id, ticket }: GroupMember) => id !== member.id || ticket !== member.ticket;
  const present = groups.get(targetId)?.runner;
  const earlierId =
    (present === undefined || isOther(present)) && earlierRunRowId(targetId, member);
  const rowId = earlierId && groups.get(earlierId) !== undefined ? earlierId : targetId;
  const group = groups.get(rowId);
  if (member.isRecord === true) dropHeldBackCall(turn, targetId, member);
  if (group === undefined) return;
  const { runner, followers, waiting, parts } = group;
  if (runner === undefined || isOther(runner)) {
    const rest = {
      ...group,
      followers: followers.filter(isOther),
      waiting: waiting.filter(isOther),
    };
    if (runner !== undefined || rest.waiting.length > 0) {
      turn.state.groups.put(rowId, rest);
      return;
    }
    removeGroupTimer(turn, rowId, group);
    turn.state.groups.delete(rowId);
    return;
  }
  if (result === undefined && followers.length > 0) {
    runNewestMember(turn, rowId, group, followers);
    return;
  }
  const isRefused = result !== undefined && !hasRun && parts.length === 0;
  if (isRefused && followers.some(({ isRecord }) => isRecord)) {
    // A limit has refused the call that ran for the group. Ingested records must not share that
    // refusal, since no caller would retry them, so they run again.
    const records = followers.filter(({ isRecord }) => isRecord);
    const others = followers.filter(({ isRecord }) => !isRecord);
    sendResultToFollowers(turn, rowId, { runner, followers: others }, { result, hasRun });
    runNewestMember(turn, rowId, group, records);
    return;
  }
  // A refused batch invocation is not retained, so its calls do not record its id.
  const run = { runner: hasRun || parts.length === 0 ? runner : undefined, followers };
  if (result?.kind === "success" && parts.length > 0)
    sendBatchResultParts(turn, rowId, group, result.value);
  else if (result !== undefined) sendResultToFollowers(turn, rowId, run, { result, hasRun });
  startNextSingletonRun(turn, rowId, group);
}
