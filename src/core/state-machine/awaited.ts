/**
 * Determines whether an awakeable or a promise can still be completed. Signed links, which complete
 * them from outside, need this.
 */
import {
  decodeNotification,
  type InvocationId,
  type InvocationResult,
  type JournalEntry,
  NOTIFICATION_TYPES,
  type SignalId,
  serviceInstanceKeyOf,
} from "#core/model/index";
import { readNotificationHead, signalKey } from "./notification-head.ts";
import { startedFieldsOf, takesNotifications } from "./notifications.ts";
import type { PartitionReply } from "./partition-reply.ts";
import type { PartitionState } from "./partition-state.ts";

/** An awakeable of an invocation, or a promise of the workflow that it runs. */
export interface AwakeableOrPromise {
  readonly invocationId: InvocationId;
  readonly signal?: SignalId | undefined;
  readonly promise?: string | undefined;
}

/**
 * The state of an awakeable or promise. `unknown` means that the invocation has not started, or has
 * ended and was not retained.
 */
export type AwakeableOrPromiseState = "open" | "answered" | "ended" | "unknown";

export function stateOfAwakeableOrPromise(
  state: PartitionState,
  awaited: AwakeableOrPromise,
): AwakeableOrPromiseState {
  const { invocationId: id, signal, promise } = awaited;
  const status = state.invocations.get(id);
  if (status === undefined) return "unknown";
  if (promise !== undefined) {
    const found = state.objects.promise(serviceInstanceKeyOf(status.metadata.target), promise);
    if (found?.result !== undefined) return "answered";
  }
  if (status.kind === "completed") return "ended";
  // The invocation has not started. A promise can be completed already, but an awakeable cannot:
  // its signal would be lost.
  if (!takesNotifications(status)) return signal === undefined ? "open" : "unknown";
  if (signal !== undefined && state.journals.index(id).notifications.has(signalKey(signal))) {
    return "answered";
  }
  return startedFieldsOf(status).journal.outputIndex === undefined ? "open" : "ended";
}

/** Returns the result of an awakeable or promise, as long as the partition retains it. */
export function resultOfAwakeableOrPromise(
  state: PartitionState,
  { invocationId: id, signal, promise }: AwakeableOrPromise,
): InvocationResult | undefined {
  const status = state.invocations.get(id);
  if (status === undefined) return undefined;
  if (promise !== undefined) {
    return state.objects.promise(serviceInstanceKeyOf(status.metadata.target), promise)?.result;
  }
  const hasJournal =
    status.kind === "completed" ? status.journalLength > 0 : takesNotifications(status);
  const entry = hasJournal && signal !== undefined && findSignalEntry(state, id, signal);
  const result = entry ? decodeNotification(entry.body).result : undefined;
  return result?.kind === "success" || result?.kind === "failure" ? result : undefined;
}

/** Returns the first journal entry with this signal. The journal must exist. */
export function findSignalEntry(
  { journals }: PartitionState,
  id: InvocationId,
  signal: SignalId,
): JournalEntry | undefined {
  const key = signalKey(signal);
  if (!journals.index(id).notifications.has(key)) return undefined;
  const keep = (entry: JournalEntry) =>
    entry.type === NOTIFICATION_TYPES.signal && readNotificationHead(entry.body).key === key
      ? entry
      : undefined;
  // With a limit of one byte, the search stops at the first matching entry.
  return journals.select(id, {
    filter: { name: `signal ${JSON.stringify(key)}`, keep },
    bytesMax: 1,
  })[0];
}

/**
 * Returns an error reply if the awakeable or promise can no longer be completed, and undefined if
 * it can. Commands with the flag `ifOpen` check this first.
 */
export function refusalUnlessCompletable(
  state: PartitionState,
  awaited: AwakeableOrPromise,
): PartitionReply | undefined {
  const found = stateOfAwakeableOrPromise(state, awaited);
  if (found === "open") return undefined;
  return { kind: found === "answered" ? "already-completed" : "not-found" };
}
