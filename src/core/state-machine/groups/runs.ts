/** How the home of a group starts a run, and passes on its result. */
import type { Failure, InvocationId, InvocationResult } from "#core/model/index";
import { answer, send } from "../messages.ts";
import { answerAll } from "../sinks.ts";
import type { Turn } from "../turn.ts";
import { type Group, type Member, REFUSED, SHARED, sinkOf } from "./group-row.ts";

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
  tell(turn, homeId, runner, "run");
}

export function tell(
  turn: Turn,
  homeId: InvocationId,
  { id: targetId, ticket }: Member,
  order: "run" | "cancel",
): void {
  send(turn, { kind: "group-order", targetId, ticket, homeId, order });
}

/** Ends a call that the group does not take. */
export function refuse(turn: Turn, member: Member, failure: Failure): void {
  const result = { kind: "failure", failure } as const;
  answer(turn, sinkOf(member, REFUSED), { invocationId: member.id, target: undefined, result });
}

/** Gives all followers the same result; most of many get it in records that follow. */
export function share(
  turn: Turn,
  homeId: InvocationId,
  followers: readonly Member[],
  { result, hasRun }: { readonly result: InvocationResult; readonly hasRun: boolean },
): void {
  const sinks = followers.map((member) => sinkOf(member, hasRun ? SHARED : REFUSED));
  answerAll(turn, sinks, { invocationId: homeId, target: undefined, result });
}
