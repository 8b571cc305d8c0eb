/** Tells whether an awakeable or a promise can still get its result, as a signed link must know. */
import { type InvocationId, instanceOf, type SignalId } from "#core/model/index";
import { signalKey } from "./notification-head.ts";
import { startedFacts, takesNotifications } from "./notifications.ts";
import type { PartitionReply } from "./partition-reply.ts";
import type { PartitionState } from "./partition-state.ts";

/** An awakeable of an invocation, or a promise of the workflow that it runs. */
export interface Awaited {
  readonly invocationId: InvocationId;
  readonly signal?: SignalId | undefined;
  readonly promise?: string | undefined;
}

/** `unknown`: the invocation has not begun, or it has ended and is not kept. */
export type AwaitedState = "open" | "answered" | "ended" | "unknown";

export function stateOfAwaited(state: PartitionState, awaited: Awaited): AwaitedState {
  const { invocationId: id, signal, promise } = awaited;
  const status = state.invocations.get(id);
  if (status === undefined) return "unknown";
  if (promise !== undefined) {
    const found = state.objects.promise(instanceOf(status.metadata.target), promise);
    if (found?.result !== undefined) return "answered";
  }
  if (status.kind === "completed") return "ended";
  // A promise keeps its result for a run that has not begun, but nothing keeps a signal.
  if (!takesNotifications(status)) return signal === undefined ? "open" : "unknown";
  if (signal !== undefined && state.journals.index(id).notifications.has(signalKey(signal))) {
    return "answered";
  }
  return startedFacts(status).journal.outputIndex === undefined ? "open" : "ended";
}

/** The reply to a command with `ifOpen` that must not take effect. */
export function refusalUnlessOpen(
  state: PartitionState,
  awaited: Awaited,
): PartitionReply | undefined {
  const found = stateOfAwaited(state, awaited);
  if (found === "open") return undefined;
  return { kind: found === "answered" ? "already-completed" : "not-found" };
}
