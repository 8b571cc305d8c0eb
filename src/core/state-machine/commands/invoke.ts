import { acceptRequest } from "../accept-request.ts";
import type { CommandOf } from "../command.ts";
import { deferReplyUntilAdmission } from "../flow-control/ticket-responses.ts";
import { reply } from "../messages.ts";
import { replyIfEnded } from "../repeated-request.ts";
import type { Turn } from "../turn.ts";

/**
 * Accepts an invocation from a client. A `call` gets its reply when the invocation ends. A `send`
 * gets it now, unless it has to wait for admission under a limit.
 */
export function applyInvoke(turn: Turn, command: CommandOf<"invoke">): void {
  if (replyIfEnded(turn, command)) return;
  const { request, requestId, mode, submission } = command;
  const client =
    requestId &&
    ({ kind: "request", epoch: requestId.epoch, sequence: requestId.sequence } as const);
  const sink = mode === "call" ? client : undefined;
  const acceptance = acceptRequest(turn, request, { sink, sender: client, submission });
  if (mode === "send" && acceptance !== undefined) {
    const { status, executionTimeMs } = acceptance;
    const invocationId = request.id;
    if (
      requestId !== undefined &&
      deferReplyUntilAdmission(turn, invocationId, { ...requestId, status })
    )
      return;
    reply(turn, requestId, { kind: "submitted", invocationId, executionTimeMs, status });
  }
}
