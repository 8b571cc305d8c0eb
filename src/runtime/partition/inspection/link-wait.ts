/**
 * Finds out whether a handler has stopped waiting for the awakeable or promise that a signed link
 * completes.
 *
 * A result may arrive before the handler waits for it, so "not awaited now" is no reason to refuse
 * it. There must be evidence that the handler has waited before: in a suspension, or in a race that
 * the invoker has seen. A cancellation after the link was made also counts.
 */
import {
  CANCEL_SIGNAL,
  type Future,
  flattenFuture,
  type InvocationId,
  serviceInstanceKeyOf,
} from "#core/model/index";
import {
  type AwakeableOrPromise,
  findSignalEntry,
  isFutureResolved,
  type PartitionState,
  stateOfAwakeableOrPromise,
} from "#core/state-machine/index";
import type { LeaderQueryContext, LeaderQueryNode } from "./leader-query.ts";

/**
 * How a handler stopped waiting for a signed link's result. `left`: it now waits for something
 * else, or was cancelled. `busy`: it waits for nothing at present, and may wait for the result
 * again.
 */
export type LinkWaitEndReason = "left" | "busy";

/** Most journal events that one request reads. */
const EVENTS_MAX = 10_000;

/**
 * Returns how the wait has ended. Returns undefined if the handler is still waiting, has not waited
 * yet, or does not report what it waits for.
 */
export async function findLinkWaitEndReason(
  awaited: AwakeableOrPromise,
  madeAtMs: number,
  { node, processor }: LeaderQueryContext,
): Promise<LinkWaitEndReason | undefined> {
  const { invocationId: id } = awaited;
  const isPending = (future: Future) =>
    processor.store.readStored(
      (state) =>
        stateOfAwakeableOrPromise(state, awaited) === "open" &&
        !isFutureResolved(future, state.journals.index(id).notifications),
    );
  const attempt = node.attemptOf(id);
  const stored = await processor.store.readStored((state) => readWait(state, awaited));
  if (stored === undefined) return undefined;
  const { isIn, cancelledAtMs, hasEvents } = stored;
  const present = stored.awaiting ?? attempt?.lastAwaitingOn;
  const isWaiting = present !== undefined && (await isPending(present));
  if (isWaiting && isIn(present)) return undefined;
  const suspensions = hasEvents ? await readSuspensions(node, processor.partitionId, id) : [];
  // A handler that is paused or replaying still waits for what it reported last.
  const last = present === undefined ? suspensions.at(-1) : undefined;
  if (last !== undefined && isIn(last) && (await isPending(last))) return undefined;
  if (cancelledAtMs !== undefined && cancelledAtMs > madeAtMs) return "left";
  if (![attempt?.earlierRaces, ...suspensions].some((each) => each && isIn(each))) return undefined;
  return isWaiting ? "left" : "busy";
}

/**
 * Reads the stored state of a wait. Returns undefined unless the invocation has started, and the
 * awakeable or promise is open and awaited by no other invocation.
 */
function readWait(state: PartitionState, awaited: AwakeableOrPromise) {
  const { invocationId: id, signal, promise } = awaited;
  const status = state.invocations.get(id);
  if (status === undefined || stateOfAwakeableOrPromise(state, awaited) !== "open")
    return undefined;
  const started = status.kind === "inboxed" ? status.resumed : status;
  if (started === undefined || !("journal" in started)) return undefined;
  const instance = promise === undefined ? undefined : serviceInstanceKeyOf(status.metadata.target);
  const { listeners = [], listenerPage } =
    (instance && state.objects.promise(instance, promise as string)) || {};
  // Other handlers of a workflow may wait for the same promise.
  if (listenerPage !== undefined || listeners.some((each) => each.invocationId !== id)) {
    return undefined;
  }
  const completionIds = new Set(listeners.map(({ completionId }) => completionId));
  return {
    isIn(future: Future): boolean {
      const { completions, signals } = flattenFuture(future);
      return (
        signals.some((each) => each === signal) ||
        completions.some((each) => completionIds.has(each))
      );
    },
    awaiting: status.kind === "suspended" ? status.awaiting : undefined,
    cancelledAtMs: findSignalEntry(state, id, CANCEL_SIGNAL)?.appendedAtMs,
    hasEvents: started.journal.eventCount > 0,
  };
}

/**
 * Lists the futures that an invocation's latest `suspended` events record, oldest first: what the
 * handler awaited at each suspension, and in races before it.
 */
async function readSuspensions(node: LeaderQueryNode, partitionId: number, id: InvocationId) {
  await node.flush();
  const futures: Future[] = [];
  for (const { event } of await node.tables(partitionId).latestEvents(id, EVENTS_MAX)) {
    if (event.kind !== "suspended") continue;
    if (event.earlierRaces !== undefined) futures.push(event.earlierRaces);
    futures.push(event.awaiting);
  }
  return futures;
}
