import {
  type Failure,
  failureOf,
  type InvocationId,
  type InvocationResult,
  RESULT_LOST,
  RETRY_AFTER_METADATA_KEY,
} from "#core/model/index";
import type { Command, CommandOf } from "./command.ts";
import { hasWaitsFeature } from "./flow-control/wait-rule.ts";
import { reply } from "./messages.ts";
import type { PartitionReply } from "./partition-reply.ts";
import type { Turn } from "./turn.ts";

/** The time for which a reply is kept: several times as long as its request is retried. */
export const REPLY_RETENTION_MS = 120_000;

/** A command that would take effect twice if it were applied twice. */
type OnceCommand = Extract<Command, { readonly deduplicationId?: string | undefined }>;

/**
 * Repeats the reply to a request that an earlier record has carried out, and returns true if so.
 * Senders retry when they cannot tell whether a former leader committed their request.
 */
export function replyIfRepeated(turn: Turn, command: Command): boolean {
  if (!isOnceCommand(command)) return false;
  const known = turn.state.replies.find(command.deduplicationId);
  if (known === undefined) return false;
  reply(turn, command.requestId, known);
  return true;
}

/**
 * Stores the reply to a request that has a deduplication id.
 *
 * @param firstEffect index of the first effect of this record
 */
export function rememberReply(turn: Turn, command: Command, firstEffect: number): void {
  if (!isOnceCommand(command)) return;
  const { deduplicationId, requestId } = command;
  let answered: PartitionReply = { kind: "accepted" };
  for (let i = firstEffect; i < turn.effects.length; i++) {
    const effect = turn.effects[i];
    if (effect?.kind !== "reply") continue;
    const { epoch, sequence } = effect.requestId;
    if (epoch === requestId?.epoch && sequence === requestId.sequence) answered = effect.reply;
  }
  const timeMs = turn.nowMs;
  turn.state.replies.add(turn.logIndex, { deduplicationId, timeMs, reply: answered });
}

function isOnceCommand(
  command: Command,
): command is OnceCommand & { readonly deduplicationId: string } {
  return (command as Partial<OnceCommand>).deduplicationId !== undefined;
}

/**
 * The longest failure message that is remembered for the retry of a request whose invocation has
 * ended.
 */
const FAILURE_LENGTH_MAX = 100;

/** Remembers the request of an invocation that has ended and is removed, in case it is retried. */
export function rememberEndedRequest(
  turn: Turn,
  invocationId: InvocationId,
  {
    submission,
    result,
  }: { readonly submission: string | undefined; readonly result: InvocationResult },
): void {
  if (submission === undefined) return;
  const failure = result.kind === "failure" ? keptOf(turn, result.failure) : undefined;
  turn.state.endedRequests.add({ invocationId, submission, failure }, turn.nowMs);
}

/**
 * Remembers a request that joined an existing invocation, so that its retry does not start a new
 * invocation after that one ends.
 */
export function rememberJoinedRequest(
  turn: Turn,
  invocationId: InvocationId,
  submission: string | undefined,
): void {
  if (submission === undefined) return;
  if (turn.state.endedRequests.find(invocationId, submission) !== undefined) return;
  turn.state.endedRequests.add({ invocationId, submission, failure: undefined }, turn.nowMs);
}

function keptOf({ state }: Turn, failure: Failure): Failure | undefined {
  const { code, message, metadata, stacktrace } = failure;
  const isShort = message.length <= FAILURE_LENGTH_MAX;
  if (isShort && metadata === undefined && stacktrace === undefined) return failure;
  // If the failure is a limit's refusal, remember a short version of it instead of dropping it.
  // Otherwise a retry of a refused grouped call would be told that the call has run.
  const isRefusal =
    code === 429 && metadata?.[0]?.[0] === RETRY_AFTER_METADATA_KEY && hasWaitsFeature(state);
  return isRefusal ? failureOf(code, "Too many calls wait for a limit: try again") : undefined;
}

/** Replies to a request that is retried after its invocation has ended, and returns true if so. */
export function replyIfEnded(turn: Turn, command: CommandOf<"invoke">): boolean {
  const { request, requestId, mode, submission } = command;
  const { id: invocationId, target, executionTimeMs } = request;
  if (submission === undefined || turn.state.invocations.get(invocationId) !== undefined)
    return false;
  const ended = turn.state.endedRequests.find(invocationId, submission);
  if (ended === undefined) return false;
  if (mode === "send") {
    reply(turn, requestId, {
      kind: "submitted",
      invocationId,
      executionTimeMs,
      status: "accepted",
    });
    return true;
  }
  const result = { kind: "failure", failure: ended.failure ?? RESULT_LOST } as const;
  reply(turn, requestId, { kind: "result", invocationId, target, result, expiresAtMs: undefined });
  return true;
}
