/**
 * Determines whether an awakeable or a promise can still be completed. Signed links, which complete
 * them from outside, need this.
 */
import {
  CANCEL_SIGNAL,
  decodeNotification,
  type InvocationId,
  type InvocationResult,
  type JournalEntry,
  NOTIFICATION_TYPES,
  rerunTagOf,
  type SignalId,
  serviceInstanceKeyOf,
} from "#core/model/index";
import { linkCallsOf } from "./linked.ts";
import { readNotificationHead, signalKey } from "./notification-head.ts";
import { startedFieldsOf, takesNotifications } from "./notifications.ts";
import type { PartitionReply } from "./partition-reply.ts";
import type { PartitionState, PromiseStatus } from "./partition-state.ts";

/** A cancellation has four bytes, so this covers some 16,000 of one invocation. */
const CANCELLATIONS_BYTES_MAX = 64 * 1024;
/** These pages hold some 4,000 listeners of a promise. */
const LISTENER_PAGES_MAX = 64;

/** An awakeable of an invocation, or a promise of the workflow that it runs. */
export interface AwakeableOrPromise {
  readonly invocationId: InvocationId;
  readonly signal?: SignalId | undefined;
  /** The tag in the awakeable's id. */
  readonly rerunTag?: number | undefined;
  readonly promise?: string | undefined;
}

/**
 * Returns whether an awakeable belongs to another run than the one that now has the invocation id.
 * Named signals and cancellations address the id, and so whichever run has it.
 */
export function isForOtherRun(
  state: PartitionState,
  id: InvocationId,
  { signal, rerunTag }: Pick<AwakeableOrPromise, "signal" | "rerunTag">,
): boolean {
  if (typeof signal !== "number" || signal === CANCEL_SIGNAL) return false;
  const status = state.invocations.get(id);
  return status !== undefined && rerunTag !== rerunTagOf(id, status.metadata);
}

/**
 * The state of an awakeable or promise. `unknown` means that the invocation has not started, or has
 * ended and was not retained, or that another run has its id.
 */
export type AwakeableOrPromiseState = "open" | "answered" | "ended" | "unknown";

export function stateOfAwakeableOrPromise(
  state: PartitionState,
  awaited: AwakeableOrPromise,
): AwakeableOrPromiseState {
  const { invocationId: id, signal, promise } = awaited;
  const status = state.invocations.get(id);
  if (status === undefined || isForOtherRun(state, id, awaited)) return "unknown";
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
  const entry = hasJournal && signal !== undefined && signalEntries(state, id, signal, 1)[0];
  const result = entry ? decodeNotification(entry.body).result : undefined;
  return result?.kind === "success" || result?.kind === "failure" ? result : undefined;
}

/**
 * Returns the time of the invocation's latest cancellation. Returns undefined if it has had none or
 * has ended, or if another handler of its workflow waits for the promise.
 */
export function cancellationTimeOf(
  state: PartitionState,
  { invocationId: id, promise }: AwakeableOrPromise,
): number | undefined {
  const status = state.invocations.get(id);
  if (status === undefined || !takesNotifications(status)) return undefined;
  const latest = signalEntries(state, id, CANCEL_SIGNAL, CANCELLATIONS_BYTES_MAX).at(-1);
  if (latest !== undefined && promise !== undefined) {
    const instance = serviceInstanceKeyOf(status.metadata.target);
    const waits = (otherId: InvocationId): boolean => {
      const other = otherId === id ? undefined : state.invocations.get(otherId);
      return other !== undefined && takesNotifications(other);
    };
    if (hasListener(state, state.objects.promise(instance, promise), waits)) return undefined;
  }
  return latest?.appendedAtMs;
}

/** Beyond `LISTENER_PAGES_MAX`, it assumes a match, since a wrong refusal would lose an answer. */
function hasListener(
  { sinkPages }: PartitionState,
  promise: PromiseStatus | undefined,
  matches: (id: InvocationId) => boolean,
): boolean {
  if (promise?.listeners.some(({ invocationId }) => matches(invocationId))) return true;
  let page = promise?.listenerPage;
  for (let count = 0; page !== undefined && count < LISTENER_PAGES_MAX; count++) {
    const sinks = sinkPages.get(page);
    if (sinks.some((sink) => sink.kind === "invocation" && matches(sink.invocationId))) return true;
    page = sinks.find((sink) => sink.kind === "page")?.page;
  }
  return page !== undefined;
}

/** Returns the first journal entries with this signal, until they have `bytesMax` together. */
function signalEntries(
  { journals }: PartitionState,
  id: InvocationId,
  signal: SignalId,
  bytesMax: number,
): readonly JournalEntry[] {
  const key = signalKey(signal);
  if (!journals.index(id).notifications.has(key)) return [];
  const keep = (entry: JournalEntry) =>
    entry.type === NOTIFICATION_TYPES.signal && readNotificationHead(entry.body).key === key
      ? entry
      : undefined;
  return journals.select(id, { filter: { name: `signal ${JSON.stringify(key)}`, keep }, bytesMax });
}

/**
 * Returns the reply that refuses an answer from outside, if there is one. With `ifOpen`, the
 * awakeable or promise has to be open. With `checkedLength`, no link may be newer than the check.
 */
export function refusalOfAnswer(
  state: PartitionState,
  answer: AwakeableOrPromise & {
    readonly ifOpen?: boolean | undefined;
    readonly checkedLength?: number | undefined;
  },
): PartitionReply | undefined {
  const { invocationId: id, ifOpen, checkedLength } = answer;
  if (isForOtherRun(state, id, answer)) return { kind: "not-found" };
  if (checkedLength !== undefined && linkCallsOf(state, id, checkedLength).length > 0) {
    return { kind: "state-changed" };
  }
  const found = ifOpen ? stateOfAwakeableOrPromise(state, answer) : "open";
  if (found === "open") return undefined;
  return { kind: found === "answered" ? "already-completed" : "not-found" };
}
