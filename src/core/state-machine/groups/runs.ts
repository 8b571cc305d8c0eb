/** Starts the runs of a group at its coordinator, and distributes their results. */
import {
  type Failure,
  type InvocationId,
  type InvocationResult,
  invocationIdWithUuid,
  PRIORITIES,
  sha256,
} from "#core/model/index";
import { hasWaitsFeature } from "../flow-control/wait-rule.ts";
import { send, sendResultToSink, sendThroughOutbox } from "../messages.ts";
import { respondToAllSinks } from "../sinks.ts";
import type { Turn } from "../turn.ts";
import {
  type Group,
  type GroupInstruction,
  type GroupMember,
  groupMemberAsSink,
  REFUSED_COMPLETION_ID,
  SHARED_COMPLETION_ID,
} from "./group-row.ts";
import { applyGroupInstruction } from "./member.ts";

const encoder = new TextEncoder();

/**
 * Returns a fresh id for the row that tracks one run of a call group, in the group's partition. A
 * batch also uses it as its invocation id.
 */
export function newGroupRunId(turn: Turn, groupId: InvocationId): InvocationId {
  const name = `run,${groupId},${turn.nowMs},${turn.state.nextSequence()}`;
  return invocationIdWithUuid(groupId, sha256(encoder.encode(name)));
}

/**
 * Returns the id of an extra row for a singleton that has queued its next run early. The row holds
 * the calls that still wait for the result of the earlier run.
 */
export function earlierRunRowId(groupId: InvocationId, { id, ticket }: GroupMember): InvocationId {
  return invocationIdWithUuid(
    groupId,
    sha256(encoder.encode(`earlier,${groupId},${id},${ticket}`)),
  );
}

/** Returns the id of the row that restores the order of a call group's ingested records. */
export function sourceOrderRowId(groupId: InvocationId): InvocationId {
  return invocationIdWithUuid(groupId, sha256(encoder.encode(`order,${groupId}`)));
}

export function emptyGroup(service: string): Group {
  return { service, runner: undefined, followers: [], waiting: [], parts: [] };
}

/**
 * Orders the newest of `calls` to run for all of them, and stores the group. Deletes the group if
 * `calls` is empty.
 */
export function runNewestMember(
  turn: Turn,
  groupId: InvocationId,
  { service, waiting }: Pick<Group, "service" | "waiting">,
  calls: readonly GroupMember[],
): void {
  const runner = calls.at(-1);
  if (runner === undefined) {
    turn.state.groups.delete(groupId);
    return;
  }
  const followers = calls.slice(0, -1);
  turn.state.groups.put(groupId, {
    service,
    runner,
    followers,
    waiting,
    parts: [],
    toldAtMs: turn.nowMs,
  });
  const highest = Math.min(...calls.map(priorityOf));
  const priority = highest < priorityOf(runner) ? highest : undefined;
  sendGroupInstruction(turn, groupId, runner, { order: "run", priority });
}

/**
 * Starts the next run of a singleton. If the singleton itself sent the first waiting call (a
 * sequel), that call runs alone. Otherwise one run serves all waiting calls.
 */
export function startNextSingletonRun(
  turn: Turn,
  groupId: InvocationId,
  { service, waiting }: Group,
): void {
  const count = waiting[0]?.isSequel === true ? 1 : waiting.length;
  runNewestMember(
    turn,
    groupId,
    { service, waiting: waiting.slice(count) },
    waiting.slice(0, count),
  );
}

function priorityOf({ priority = PRIORITIES.usual }: GroupMember): number {
  return priority;
}

/**
 * Tells a group member to run or to cancel. If the group belongs to one object key, `run` is
 * applied immediately, so that no later call in this log record overtakes the member.
 */
export function sendGroupInstruction(
  turn: Turn,
  groupId: InvocationId,
  { id: targetId, ticket, isOfKey, isRecord }: GroupMember,
  content: Pick<GroupInstruction, "order" | "priority">,
): void {
  const message = { kind: "group-order", targetId, ticket, homeId: groupId, ...content } as const;
  if (isOfKey === true && content.order === "run") applyGroupInstruction(turn, message);
  // Defer the cancellation: one log record may let thousands of ingested records join, each of
  // which cancels the one before.
  else if (isRecord === true && content.order === "cancel" && hasWaitsFeature(turn.state))
    sendThroughOutbox(turn, message);
  else send(turn, message);
}

/** Refuses a call that the group does not accept, which ends the call. */
export function refuseMember(turn: Turn, member: GroupMember, failure: Failure): void {
  const result = { kind: "failure", failure } as const;
  sendResultToSink(turn, groupMemberAsSink(member, REFUSED_COMPLETION_ID), {
    invocationId: member.id,
    target: undefined,
    result,
  });
}

/**
 * Sends the runner's result to all followers. Many followers get it in pages, over several records.
 */
export function sendResultToFollowers(
  turn: Turn,
  groupId: InvocationId,
  { runner, followers }: Pick<Group, "runner" | "followers">,
  { result, hasRun }: { readonly result: InvocationResult; readonly hasRun: boolean },
): void {
  const runId = hasWaitsFeature(turn.state) ? runner?.id : undefined;
  const sinks = followers.map((member) =>
    groupMemberAsSink(member, hasRun ? SHARED_COMPLETION_ID : REFUSED_COMPLETION_ID, runId),
  );
  respondToAllSinks(turn, sinks, { invocationId: groupId, target: undefined, result });
}
