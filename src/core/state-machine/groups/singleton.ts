/** Singletons: groups that run at most one call at a time. */
import { failureOf, GROUP_CALLS_MAX, type InvocationId } from "#core/model/index";
import { hasWaitsFeature } from "../flow-control/wait-rule.ts";
import type { Turn } from "../turn.ts";
import type { Group, GroupJoinRequest, GroupMember } from "./group-row.ts";
import { refuseMember, runNewestMember, sendGroupInstruction } from "./runs.ts";

const GROUP_FULL = failureOf(
  429,
  `${GROUP_CALLS_MAX} calls already wait in this group (stet.singleton); ` +
    "try again when its running call has ended",
);

/**
 * A new call makes the coordinator repeat a `run` order that is this old. A restore from snapshots
 * of different times may have lost the order, or the runner's report of its end.
 */
const REPEAT_AFTER_MS = 60_000;

const BUSY = "another call of this group is unfinished (stet.singleton)";

/** @param runnerId is undefined for a tenant's call, since the unfinished one may be another's */
export function describeBusySingleton(runnerId: InvocationId | undefined): string {
  return runnerId === undefined ? BUSY : `${BUSY}: ${runnerId}`;
}

export function joinSingleton(turn: Turn, known: Group, message: GroupJoinRequest): void {
  const { targetId: groupId } = message;
  const { mode } = message.group;
  const { runner, followers, waiting, toldAtMs: orderedAtMs = 0 } = known;
  // In mode `refuse`, give an ingested record a separate run instead of refusing it: its source
  // already got an acknowledgement, while the singleton was free.
  const isConfirmed =
    mode === "refuse" && message.member.isRecord === true && hasWaitsFeature(turn.state);
  const member = isConfirmed ? { ...message.member, isSequel: true } : withSequel(message, runner);
  if (runner === undefined) {
    runNewestMember(turn, groupId, known, [member]);
    return;
  }
  let group = known;
  if (turn.nowMs >= orderedAtMs + REPEAT_AFTER_MS) {
    sendGroupInstruction(turn, groupId, runner, { order: "run" });
    group = { ...group, toldAtMs: turn.nowMs };
  }
  if (mode === "refuse" && member.isSequel !== true) {
    const shownId = message.member.isOfTenant ? undefined : runner.id;
    refuseMember(turn, member, failureOf(409, describeBusySingleton(shownId)));
  } else if (mode === "replace") {
    if (hasWaitsFeature(turn.state))
      sendGroupInstruction(turn, groupId, runner, { order: "replace" });
    // A second cancel signal would interrupt the runner's compensations.
    else if (known.isReplaced !== true)
      sendGroupInstruction(turn, groupId, runner, { order: "cancel" });
    for (const replaced of waiting)
      sendGroupInstruction(turn, groupId, replaced, { order: "cancel" });
    group = { ...group, waiting: [member], isReplaced: true };
  } else if (member.isSequel === true) {
    if (waiting.length >= GROUP_CALLS_MAX) refuseMember(turn, member, GROUP_FULL);
    else group = { ...group, waiting: [...waiting, member] };
  } else if (mode === "next") {
    // If the queue is full, drop its oldest call, since the next run must have the newest input.
    const isFull = waiting.length >= GROUP_CALLS_MAX;
    if (isFull) refuseMember(turn, waiting[0] as GroupMember, GROUP_FULL);
    group = { ...group, waiting: [...waiting.slice(isFull ? 1 : 0), member] };
  } else if (followers.length >= GROUP_CALLS_MAX) {
    refuseMember(turn, member, GROUP_FULL);
  } else {
    group = { ...group, followers: [...followers, member] };
  }
  if (group !== known) turn.state.groups.put(groupId, group);
}

/**
 * Marks a member as a sequel if its own singleton sent it. A runner that sends itself a call, such
 * as for the next page, must not have that call joined to its own run or refused.
 */
function withSequel(
  { member, group }: GroupJoinRequest,
  runner: GroupMember | undefined,
): GroupMember {
  if (group.mode !== "join" && group.mode !== "refuse") return member;
  // A delayed call counts as sent by its own singleton only while its sender still runs. Otherwise
  // two chains of calls that each schedule their successor would never merge.
  const isOfRunner = runner !== undefined && member.sender === runner.id && !group.isAwaited;
  return group.isSequel === true || isOfRunner ? { ...member, isSequel: true } : member;
}
