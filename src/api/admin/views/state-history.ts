/**
 * Reconstructs the state of an object before an invocation. Earlier state is not stored, so it is
 * derived from the reads and writes in journals, and from the current state.
 */

import type { PastStateValue, StateChange, StateHistory } from "#core/api-types/views";
import {
  formatRfc3339,
  type InvocationId,
  type InvocationStatus,
  serviceInstanceKeyOf,
} from "#core/model/index";
import type { InspectedPartition } from "#runtime/partition/index";
import { type InspectorContext, startedAtOf } from "./invocation-view.ts";
import { payloadPreviewOf } from "./payload-preview.ts";
import {
  type HeldValue,
  LITTLE_BYTES,
  readStateAccesses,
  type StateAccess,
} from "./state-accesses.ts";

export interface StateHistoryQuery {
  readonly id: InvocationId;
  /** Other invocations of the same key, both earlier and later. */
  readonly others: readonly InvocationId[];
  /** True if `others` contains every later invocation. */
  readonly hasAllLater: boolean;
  readonly previewBytes: number;
}

/**
 * The reads and writes of an object's state before, during and after an invocation, each list in
 * order.
 */
export interface StateAccesses {
  readonly earlier: readonly StateAccess[];
  /** Accesses by the invocation itself, and by other invocations while it ran. */
  readonly during: readonly StateAccess[];
  readonly later: readonly StateAccess[];
  /** The current state. Undefined if writes of later invocations may be missing. */
  readonly now: ReadonlyMap<string, Uint8Array> | undefined;
}

const NAMES_MAX = 1_000;
const CHANGES_MAX = 10_000;
const NAMES_LENGTH_MAX = 1024 * 1024;
/**
 * Maximum steps read from other invocations' journals, separately for earlier and later
 * invocations.
 */
const STEPS_MAX = 50_000;
const READ_BYTES_MAX = 16 * 1024 * 1024;
/**
 * Maximum bytes shown, separately for the earlier values and for the changes. Further values get
 * only a short preview.
 */
const SHOWN_BYTES_MAX = 2 * 1024 * 1024;
const NEVER = Number.MAX_SAFE_INTEGER;

/**
 * Returns the state before an invocation and the changes while it ran, or undefined if there is no
 * such invocation.
 */
export async function viewStateHistory(
  partition: InspectedPartition,
  query: StateHistoryQuery,
  { nowMs }: InspectorContext,
): Promise<StateHistory | undefined> {
  const { id, previewBytes } = query;
  const own = await partition.read((state) => {
    const status = state.invocations.get(id);
    if (status === undefined) return undefined;
    const values = new Map(state.objects.stateValues(serviceInstanceKeyOf(status.metadata.target)));
    return { status, values };
  });
  if (own === undefined) return undefined;
  const { status, values } = own;
  const ownAccesses = (await readStateAccesses(partition, id, { status, previewBytes }))?.accesses;
  const [startMs, endMs] = [startedAtOf(status) ?? NEVER, endOf(status) ?? NEVER];
  const { before, after, isWhole } = await readOthers(partition, query, { startMs, endMs });
  // Sort other invocations' state accesses into earlier, concurrent and later. An access in this
  // invocation's start millisecond is earlier, since the lock can change hands that fast. Accesses
  // are concurrent only if this invocation is of a shared handler, which holds no lock.
  const isEarlier = ({ atMs }: StateAccess) => atMs <= startMs;
  const isDuring = ({ atMs }: StateAccess) => isShared(status) && atMs <= endMs;
  const earlier = before.filter(isEarlier);
  const since = [...before.filter((each) => !isEarlier(each)), ...after];
  const later = since.filter((each) => !isDuring(each));
  const seen = [...(ownAccesses ?? []), ...since.filter(isDuring)].sort(byTime);
  const isKnown = query.hasAllLater && isWhole && ownAccesses !== undefined;
  const accesses = { earlier, during: seen, later, now: isKnown ? values : undefined };
  const names = new Set(
    [...seen, ...earlier.toReversed(), ...later].flatMap(({ name }) => name ?? []),
  );
  const all = [...new Set([...names, ...values.keys()])];
  const shown = all.filter(counting(NAMES_MAX)).sort();
  const writes = seen.filter(({ isWrite }) => isWrite);
  // Process the latest writes first, since values are truncated once the response is full.
  const latestFirst = shownWrites(writes, shown).toReversed();
  const show = showing(previewBytes);
  const changes = latestFirst.map((write): StateChange => {
    const { invocation, index, atMs, name } = write;
    return { invocation, index, at: formatRfc3339(atMs), name: name ?? null, value: show(write) };
  });
  return {
    as_of: formatRfc3339(nowMs),
    before: stateValuesBefore(id, shown, accesses, showing(previewBytes)),
    changes: changes.reverse(),
    is_cut: all.length > shown.length || writes.length > changes.length,
  };
}

/** An invocation that has held the object's lock, and the time for which it did. */
interface Holder {
  readonly id: InvocationId;
  readonly startMs: number;
  readonly endMs: number;
}

/**
 * Reads the journals of the other invocations, from the nearest outwards. Each direction stops at
 * the first journal that is missing or exceeds the size limits, since that invocation may have
 * overwritten what more distant journals show.
 */
async function readOthers(
  partition: InspectedPartition,
  { id, others: ids, previewBytes }: StateHistoryQuery,
  own: Omit<Holder, "id">,
) {
  const holders = await findHolders(partition, new Set(ids.filter((other) => other !== id)));
  const read = async (nearestFirst: readonly Holder[]) => {
    const seen: StateAccess[][] = [];
    let [stepCount, byteCount] = [0, 0];
    for (const holder of nearestFirst) {
      if (stepCount >= STEPS_MAX || byteCount >= READ_BYTES_MAX) return { seen, gap: holder };
      const status = await partition.read((state) => state.invocations.get(holder.id));
      const found =
        status && (await readStateAccesses(partition, holder.id, { status, previewBytes }));
      if (found === undefined) return { seen, gap: holder };
      stepCount += found.stepCount;
      byteCount += found.byteCount;
      seen.push(found.accesses);
    }
    return { seen, gap: undefined };
  };
  const isOfEarlier = ({ startMs }: Holder) => startMs < own.endMs;
  const back = await read(holders.filter(isOfEarlier).reverse());
  const forth = await read(holders.filter((holder) => !isOfEarlier(holder)));
  const isWhole = forth.gap === undefined && (back.gap?.endMs ?? 0) <= own.startMs;
  return { before: back.seen.reverse().flat(), after: forth.seen.flat(), isWhole };
}

/** Returns the invocations that held the object's lock, in the order in which they held it. */
async function findHolders(partition: InspectedPartition, ids: ReadonlySet<InvocationId>) {
  const holders: Holder[] = [];
  for (const id of ids) {
    const status = await partition.read((state) => state.invocations.get(id));
    // Skip shared handlers: they write nothing, and may read stale state from the start of their
    // attempt.
    if (status === undefined || isShared(status)) continue;
    const startMs = startedAtOf(status);
    if (startMs !== undefined) holders.push({ id, startMs, endMs: endOf(status) ?? NEVER });
  }
  return holders.sort((left, right) => left.startMs - right.startMs || left.endMs - right.endMs);
}

/**
 * Selects the state writes to show: the earliest, up to the limits of a response, plus the last
 * write of each state key. Without the last writes, the state would seem to end with a value that
 * was overwritten.
 */
function shownWrites(
  writes: readonly StateAccess[],
  names: readonly string[],
): readonly StateAccess[] {
  const lastOf = firstOf(writes.toReversed());
  const last = new Set(names.map(lastOf));
  const isFirst = counting(CHANGES_MAX);
  return writes.filter((write) => isFirst(write.name ?? "") || last.has(write));
}

/**
 * Returns a predicate that accepts names until their count or total length exceeds the limit of a
 * response.
 */
function counting(countMax: number): (name: string) => boolean {
  let [count, length] = [0, 0];
  return (name) => {
    length += name.length;
    return ++count <= countMax && length <= NAMES_LENGTH_MAX;
  };
}

function byTime(left: StateAccess, right: StateAccess): number {
  return left.atMs - right.atMs;
}

function isShared({ metadata }: InvocationStatus): boolean {
  return metadata.target.handlerType === "shared";
}

function endOf(status: InvocationStatus): number | undefined {
  return status.kind === "completed" ? status.completedAtMs : undefined;
}

type Show = (held: HeldValue) => PastStateValue["value"];

function showing(previewBytes: number): Show {
  let left = SHOWN_BYTES_MAX;
  return ({ value, bytes = value?.length ?? 0 }) => {
    if (value === undefined) return null;
    const heldMax = bytes > value.length ? value.length - 1 : previewBytes;
    const bytesMax = Math.min(previewBytes, heldMax, Math.max(LITTLE_BYTES, left));
    const { text, isText, isWhole } = payloadPreviewOf(value, bytesMax);
    left -= text.length;
    return { text, bytes, is_text: isText, is_whole: isWhole };
  };
}

/**
 * Returns the value that each state key had before an invocation. The sources, best first, are the
 * invocation's own read, the last earlier access, a later read, and the current state.
 */
export function stateValuesBefore(
  id: string,
  names: readonly string[],
  { earlier, during, later, now }: StateAccesses,
  show: Show,
): readonly PastStateValue[] {
  const [lastBefore, firstAfter] = [firstOf(earlier.toReversed()), firstOf([...during, ...later])];
  return names.map((name) => {
    const [before, after] = [lastBefore(name), firstAfter(name)];
    const from = (source: PastStateValue["source"], access: StateAccess): PastStateValue => {
      return { name, source, invocation: access.invocation, value: show(access) };
    };
    if (after?.isWrite === false && after.invocation === id) return from("read", after);
    if (before !== undefined) return from("earlier", before);
    if (after?.isWrite === false && now !== undefined) return from("later", after);
    const isAsNow = after === undefined && now !== undefined;
    const value = isAsNow ? show({ value: now.get(name) }) : null;
    return { name, source: isAsNow ? "now" : "unknown", invocation: null, value };
  });
}

/**
 * Returns a lookup for the first access that affects a name. Clearing all state affects every name.
 */
function firstOf(accesses: readonly StateAccess[]): (name: string) => StateAccess | undefined {
  const first = new Map<string | undefined, StateAccess>();
  for (const each of accesses) {
    if (!first.has(each.name)) first.set(each.name, each);
    if (each.name === undefined) break;
  }
  return (name) => first.get(name) ?? first.get(undefined);
}
