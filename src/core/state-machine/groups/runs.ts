/** How the home of a group starts a run, and passes on its result. */
import {
  type Failure,
  type InvocationId,
  type InvocationResult,
  PRIORITIES,
  sha256,
  withUuid,
} from "#core/model/index";
import { hasWaitRule } from "../flow-control/wait-rule.ts";
import { answer, send, sendLater } from "../messages.ts";
import { answerAll } from "../sinks.ts";
import type { Turn } from "../turn.ts";
import { type Group, type GroupOrder, type Member, REFUSED, SHARED, sinkOf } from "./group-row.ts";
import { obey } from "./member.ts";

const encoder = new TextEncoder();

/** The id of a row for one run, in the partition of its group. A batch also runs under that id. */
export function newRunId(turn: Turn, homeId: InvocationId): InvocationId {
  const name = `run,${homeId},${turn.nowMs},${turn.state.nextSequence()}`;
  return withUuid(homeId, sha256(encoder.encode(name)));
}

/** The id of the row in which followers wait for a runner that a singleton has left behind. */
export function earlierRunId(homeId: InvocationId, { id, ticket }: Member): InvocationId {
  return withUuid(homeId, sha256(encoder.encode(`earlier,${homeId},${id},${ticket}`)));
}

/** The id of the row that keeps the order of a group's records. */
export function orderRowId(homeId: InvocationId): InvocationId {
  return withUuid(homeId, sha256(encoder.encode(`order,${homeId}`)));
}

/** A group before its first call. */
export function emptyGroup(service: string): Group {
  return { service, runner: undefined, followers: [], waiting: [], parts: [] };
}

/** Lets the newest of some calls run for all of them, and stores the group; or removes it. */
export function runNewest(
  turn: Turn,
  homeId: InvocationId,
  { service, waiting }: Pick<Group, "service" | "waiting">,
  calls: readonly Member[],
): void {
  const runner = calls.at(-1);
  if (runner === undefined) {
    turn.state.groups.delete(homeId);
    return;
  }
  const followers = calls.slice(0, -1);
  turn.state.groups.put(homeId, {
    service,
    runner,
    followers,
    waiting,
    parts: [],
    toldAtMs: turn.nowMs,
  });
  const highest = Math.min(...calls.map(priorityOf));
  const priority = highest < priorityOf(runner) ? highest : undefined;
  tell(turn, homeId, runner, { order: "run", priority });
}

/** Starts the next run of a singleton: one for all waiting calls, or that of the oldest sequel. */
export function runNext(turn: Turn, homeId: InvocationId, { service, waiting }: Group): void {
  const count = waiting[0]?.isSequel === true ? 1 : waiting.length;
  runNewest(turn, homeId, { service, waiting: waiting.slice(count) }, waiting.slice(0, count));
}

function priorityOf({ priority = PRIORITIES.usual }: Member): number {
  return priority;
}

/** A call of one key queues for it at once, so that no later call of this record overtakes it. */
export function tell(
  turn: Turn,
  homeId: InvocationId,
  { id: targetId, ticket, isOfKey, isRecord }: Member,
  content: Pick<GroupOrder, "order" | "priority">,
): void {
  const message = { kind: "group-order", targetId, ticket, homeId, ...content } as const;
  if (isOfKey === true && content.order === "run") obey(turn, message);
  // One log record may let thousands of records join, each of which cancels the one before.
  else if (isRecord === true && content.order === "cancel" && hasWaitRule(turn.state))
    sendLater(turn, message);
  else send(turn, message);
}

/** Ends a call that the group does not take. */
export function refuse(turn: Turn, member: Member, failure: Failure): void {
  const result = { kind: "failure", failure } as const;
  answer(turn, sinkOf(member, REFUSED), { invocationId: member.id, target: undefined, result });
}

/** Gives all followers the result of the runner; most of many get it in records that follow. */
export function share(
  turn: Turn,
  homeId: InvocationId,
  { runner, followers }: Pick<Group, "runner" | "followers">,
  { result, hasRun }: { readonly result: InvocationResult; readonly hasRun: boolean },
): void {
  const runId = hasWaitRule(turn.state) ? runner?.id : undefined;
  const sinks = followers.map((member) => sinkOf(member, hasRun ? SHARED : REFUSED, runId));
  answerAll(turn, sinks, { invocationId: homeId, target: undefined, result });
}
