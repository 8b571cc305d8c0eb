/**
 * Reports what given invocations of one partition wait for directly. The search in `wait-graph.ts`
 * repeats this query at each depth.
 */
import { traitsOfCommand } from "#core/journal/index";
import {
  completionIdsOfCommand,
  type Future,
  type InboxedStatus,
  type InvocationId,
  type InvocationStatus,
  type InvokedStatus,
  type JournalEntry,
  NOTIFICATION_TYPES,
  type SuspendedStatus,
  serviceInstanceKeyOf,
} from "#core/model/index";
import { findPausedQueuePath } from "#core/state-machine/flow-control/paused-queues";
import { scopeAndLimitPaths } from "#core/state-machine/flow-control/ticket-plan";
import { levelsOf } from "#core/state-machine/flow-control/tickets";
import type { PartitionState } from "#core/state-machine/index";
import type { Inspector } from "../inspection/inspectors.ts";
import {
  awaitedCompletionIds,
  inheritedCalleeOf,
  type OpenCall,
  OpenCallSearch,
} from "../lost-waits/open-calls.ts";
import type { BoundStage } from "./app-bound-gate.ts";

/**
 * A request for wait edges. Nodes of different versions exchange it, so fields may only be added.
 */
export interface WaitEdgesRequest {
  /** Ids of invocations or groups. */
  readonly ids: readonly InvocationId[];
  /**
   * A random start position for lists that are too long to use in full, so that repeated searches
   * cover different parts.
   */
  readonly offset: number;
  /** Asks for each invocation's `stage`. */
  readonly wantsStages?: boolean;
}

/** The outgoing edges of one invocation or group in the wait graph. */
export interface WaitEdges {
  readonly id: InvocationId;
  /** The limit paths at which the invocation needs a concurrency slot to continue. */
  readonly levels: readonly string[];
  /**
   * The invocations that must end, or the call groups that must run, before this waiter can
   * continue.
   */
  readonly next: readonly InvocationId[];
  readonly awaitsPermit?: boolean;
  readonly stage?: BoundStage | undefined;
}

/** Most ids in all `next` lists of one response, divided evenly among the requested ids. */
const NEXT_MAX = 10_000;
/** Once a request has read this many journal entries, it opens no further journal. */
const ENTRIES_MAX = 20_000;

/**
 * Caches an invocation's outgoing calls that have no result yet. The key is its status object,
 * which is replaced with every new journal entry, so an unchanged journal is read only once.
 */
const openCalls = new WeakMap<InvocationStatus, readonly OpenCall[]>();

/**
 * Returns the wait edges of the requested ids. Omits ended and paused invocations, and edges beyond
 * the bounds above.
 */
export const inspectWaitEdges: Inspector = async ({ readStored, attemptOf, appBound }, request) => {
  const { ids, offset, wantsStages } = request as WaitEdgesRequest;
  const budget = { entries: ENTRIES_MAX };
  const answer: WaitEdges[] = [];
  // Read sequentially, so that only one journal is loaded at a time.
  for (const id of rotateList(ids, offset)) {
    const reader = { id, budget, awaitingOn: attemptOf(id, undefined)?.lastAwaitingOn };
    const edges = await readStored((state): Edges | undefined => {
      const found = edgesOf(state, reader);
      const stage = wantsStages ? appBound.stageOf(state, id) : undefined;
      return stage === undefined ? found : { levels: [], next: [], ...found, stage };
    });
    if (edges === undefined) continue;
    const next = rotateList(edges.next, offset).slice(0, Math.ceil(NEXT_MAX / ids.length));
    answer.push({ ...edges, id, next });
  }
  return answer;
};

export function rotateList<T>(items: readonly T[], offset: number): readonly T[] {
  const start = offset % Math.max(1, items.length);
  return [...items.slice(start), ...items.slice(0, start)];
}

interface Reader {
  readonly id: InvocationId;
  readonly budget: { entries: number };
  /**
   * The future that the running handler last reported waiting for. Undefined for handlers before
   * protocol version 7, which do not report it.
   */
  readonly awaitingOn: Future | undefined;
}

type Edges = Omit<WaitEdges, "id">;

function edgesOf(state: PartitionState, reader: Reader): Edges | undefined {
  const { id } = reader;
  const status = state.invocations.get(id);
  if (status === undefined) {
    const runner = state.groups.get(id)?.runner;
    return runner && { levels: [], next: [runner.id] };
  }
  if (status.kind === "inboxed") return queueEdges(state, id, status);
  if (status.kind !== "invoked" && status.kind !== "suspended") return undefined;
  const claims = status.metadata.hasClaims === true ? state.limits.claims.get(id) : undefined;
  // The invocation's next attempt is queued at its limits, so it waits only for slots.
  if (claims?.awaited !== undefined) return { levels: neededLevels(state, id, status), next: [] };
  const future = status.kind === "suspended" ? status.awaiting : reader.awaitingOn;
  const completions = future && awaitedCompletionIds(future);
  if (completions?.size === 0) return undefined;
  const isAwaited = ({ completionId }: { readonly completionId: number | undefined }) =>
    completionId !== undefined && completions?.has(completionId) !== false;
  const permits = claims?.permits.filter(isAwaited) ?? [];
  const calleesOf = ({ calleeId, named }: OpenCall) =>
    [calleeId, inheritedCalleeOf(named, status.metadata)].filter((id) => id !== undefined);
  return {
    levels: [...new Set(permits.flatMap(({ path }) => levelsOf(path)))],
    next: openCallsOf(state, reader, status).filter(isAwaited).flatMap(calleesOf),
    awaitsPermit: permits.length > 0,
  };
}

function queueEdges(
  state: PartitionState,
  id: InvocationId,
  status: InboxedStatus,
): Edges | undefined {
  const { queue, metadata } = status;
  if (queue.kind === "limit") {
    const isPaused = findPausedQueuePath(state, id, metadata) !== undefined;
    return isPaused ? undefined : { levels: neededLevels(state, id, status), next: [] };
  }
  const group = queue.kind === "group" ? metadata.flow?.group : undefined;
  if (group !== undefined && group.mode !== "debounce" && group.mode !== "batch") {
    return { levels: [], next: [group.id] };
  }
  // For a debounced or batched call, the invocation that will do its work has another id, so use
  // this call's own needs instead. Both call the same handler, and usually need the same limit
  // slots and key lock.
  const levels = group === undefined ? [] : neededLevels(state, id, status);
  const { target } = metadata;
  const owner =
    target.key === undefined ? undefined : state.objects.lock(serviceInstanceKeyOf(target));
  return { levels, next: owner === undefined ? [] : [owner] };
}

/**
 * Returns all limit paths at which an invocation's next attempt needs a slot. The path at which it
 * is queued is not enough: it may be queued at its scope's limit, and need its handler's limit
 * afterwards.
 */
function neededLevels(
  state: PartitionState,
  id: InvocationId,
  { metadata }: InvocationStatus,
): readonly string[] {
  const claims = metadata.hasClaims === true ? state.limits.claims.get(id) : undefined;
  // Include the limit paths of the permits that the invocation holds: it may have freed their slots
  // for now, and must get them back to continue.
  const paths = claims?.permits.map(({ path }) => path) ?? [];
  return [...new Set([...scopeAndLimitPaths(state.rules(), metadata), ...paths].flatMap(levelsOf))];
}

function openCallsOf(
  state: PartitionState,
  { id, budget }: Reader,
  status: InvokedStatus | SuspendedStatus,
): readonly OpenCall[] {
  const known = openCalls.get(status);
  if (known !== undefined || budget.entries <= 0) return known ?? [];
  const { notifications } = state.journals.index(id);
  // The store caches the filtered entries, so they may include calls that have got a result since.
  // Those are removed below.
  const filter = { name: "open calls", keep: keepOpenCalls(notifications) };
  const entries = state.journals.select(id, { filter });
  budget.entries -= status.journal.length;
  const search = new OpenCallSearch();
  for (const entry of entries.toReversed()) search.add(entry);
  const found = search.found.filter(({ completionId }) => !notifications.has(completionId));
  openCalls.set(status, found);
  return found;
}

/**
 * Creates a journal filter that keeps only the calls without a result, and the notifications that
 * give callees' ids.
 */
function keepOpenCalls(answered: Pick<ReadonlySet<number>, "has">) {
  return (entry: JournalEntry): JournalEntry | undefined => {
    const { type, body } = entry;
    if (type === NOTIFICATION_TYPES.callInvocationId) return entry;
    if (traitsOfCommand(type)?.awaits !== "call") return undefined;
    return completionIdsOfCommand(type, body).every((id) => answered.has(id)) ? undefined : entry;
  };
}
