/** Completes invocations with the Output command in their journal. */
import { assert } from "#base/assert";
import {
  CANCEL_SIGNAL,
  CANCELED,
  COMMAND_TYPES,
  decodeOutput,
  type InvocationEndOptions,
  type InvocationId,
  type InvocationResult,
} from "#core/model/index";
import { completeInvocation, type StartedStatus } from "./completion.ts";
import { signalKey } from "./notification-head.ts";
import type { Turn } from "./turn.ts";

/** Ends an invocation whose handler has finished. */
export function completeWithOutput(
  turn: Turn,
  { id, status }: { readonly id: InvocationId; readonly status: StartedStatus },
  note: InvocationEndOptions,
): void {
  const { journal, pin } = status;
  const { outputIndex } = journal;
  assert(outputIndex !== undefined, "the invoker lets no attempt end without an output");
  const entry = turn.state.journals.index(id).entry(outputIndex);
  assert(entry?.type === COMMAND_TYPES.output, "the output index points at an output");
  const result = decodeOutput(entry.body);
  const wasCancelled = endedByCancel(turn, id, { result, notesCancel: note.notesCancel });
  completeInvocation(turn, { id, status, journal, pin, result, wasCancelled });
}

/**
 * Returns whether an invocation failed because it was cancelled. Both the cancellation's error code
 * and the cancel signal are required: handlers also use that code for other errors, and a cancelled
 * handler may fail for another reason. Returns undefined for a success, or unless `notesCancel` is
 * set.
 */
export function endedByCancel(
  turn: Turn,
  id: InvocationId,
  { result, notesCancel }: InvocationEndOptions & { readonly result: InvocationResult },
): boolean | undefined {
  if (notesCancel !== true || result.kind === "success") return undefined;
  const { notifications } = turn.state.journals.index(id);
  return result.failure.code === CANCELED.code && notifications.has(signalKey(CANCEL_SIGNAL));
}
