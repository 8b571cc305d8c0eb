import { attachToInvocation } from "../accept-request.ts";
import type { CommandOf } from "../command.ts";
import { reply } from "../messages.ts";
import type { Turn } from "../turn.ts";

/**
 * Makes a client wait for the result of an invocation, or replies immediately if it has completed.
 */
export function applyAttachInvocation(turn: Turn, command: CommandOf<"attach-invocation">): void {
  const { invocationId: id, requestId } = command;
  const status = turn.state.invocations.get(id);
  if (status === undefined) {
    reply(turn, requestId, { kind: "not-found" });
    return;
  }
  attachToInvocation(turn, { id, status, sink: { kind: "request", ...requestId } });
}
