import type { CompletedStatus, InvocationId } from "#core/model/index";
import type { CommandOf } from "../command.ts";
import { purgeInvocation, purgeJournal } from "../completion.ts";
import { noteEarlyPurge } from "../lineage.ts";
import { reply } from "../messages.ts";
import type { PartitionReply } from "../partition-reply.ts";
import type { Turn } from "../turn.ts";

/** Removes a completed invocation before its retention ends. */
export function applyPurgeInvocation(turn: Turn, command: CommandOf<"purge-invocation">): void {
  reply(turn, command.requestId, purgeWith(turn, command.invocationId, purgeEarly));
}

function purgeEarly(turn: Turn, id: InvocationId, status: CompletedStatus): void {
  noteEarlyPurge(turn, status.metadata);
  purgeInvocation(turn, id, status);
}

/** Removes the journal of a completed invocation before its retention ends. */
export function applyPurgeJournal(turn: Turn, command: CommandOf<"purge-journal">): void {
  reply(turn, command.requestId, purgeWith(turn, command.invocationId, purgeJournal));
}

function purgeWith(
  turn: Turn,
  id: InvocationId,
  remove: (turn: Turn, id: InvocationId, status: CompletedStatus) => void,
): PartitionReply {
  const status = turn.state.invocations.get(id);
  if (status === undefined) return { kind: "not-found" };
  if (status.kind !== "completed") return { kind: "not-completed-yet" };
  remove(turn, id, status);
  return { kind: "done" };
}
