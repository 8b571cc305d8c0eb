/**
 * The state of an object before an invocation. No earlier state is stored: it follows from what
 * journals say was read and written, and from the state as it is now.
 */
import { factsOfKind, type Step } from "#journal";
import { formatTime, type InvocationId, type InvocationStatus, instanceOf } from "#model";
import type { InspectedPartition } from "#partition";
import type { PastValue, StateChange, StateHistory } from "./api-types.ts";
import { type Moment, startedAtOf } from "./invocation-view.ts";
import { ownSteps } from "./journal-view.ts";
import { previewOf } from "./payload-preview.ts";

export interface HistoryQuestion {
  readonly id: InvocationId;
  /** Invocations of the same key, before it and after it. */
  readonly others: readonly InvocationId[];
  /** No invocation that came after it is left out. */
  readonly hasAllLater: boolean;
  readonly previewBytes: number;
}

/** A value was read or written; without a name, all were cleared. */
export interface Sighting {
  readonly invocation: string;
  readonly index: number;
  readonly atMs: number;
  readonly name: string | undefined;
  readonly value: Uint8Array | undefined;
  readonly isWrite: boolean;
}

/** What was seen of a state, each in its order. */
export interface Sightings {
  readonly earlier: readonly Sighting[];
  /** By the invocation itself, and by others while it ran. */
  readonly during: readonly Sighting[];
  readonly later: readonly Sighting[];
  /** Undefined if writes of later invocations may be missing. */
  readonly now: ReadonlyMap<string, Uint8Array> | undefined;
}

const NAMES_MAX = 1_000;
const CHANGES_MAX = 10_000;
/** Steps of others that are read, and bytes of values in an answer; beyond, little is shown. */
const STEPS_MAX = 100_000;
const SHOWN_BYTES_MAX = 4 * 1024 * 1024;
const LITTLE_BYTES = 120;

/** Undefined if there is no such invocation. */
export async function viewStateHistory(
  partition: InspectedPartition,
  question: HistoryQuestion,
  { nowMs }: Moment,
): Promise<StateHistory | undefined> {
  const { id, previewBytes } = question;
  const own = await partition.read((state) => {
    const status = state.invocation(id);
    if (status === undefined) return undefined;
    const values = new Map(state.stateValues(instanceOf(status.metadata.target)));
    return { status, values, steps: ownSteps(state, id)?.steps };
  });
  if (own === undefined) return undefined;
  const { status, values, steps } = own;
  const { others, isWhole } = await readOthers(partition, question, status);
  const [startMs, endMs] = [startedAtOf(status) ?? nowMs, endOf(status) ?? nowMs];
  const when = ({ atMs, isOfEarlier }: (typeof others)[number]) => {
    // The key changes hands within a millisecond.
    if (atMs < startMs || (atMs === startMs && isOfEarlier)) return "earlier";
    return isShared(status) && atMs <= endMs ? "during" : "later";
  };
  const { earlier = [], during = [], later = [] } = Object.groupBy(others, when);
  const seen = [...sightingsIn(id, steps ?? []), ...during].sort(byTime);
  const isKnown = question.hasAllLater && isWhole && steps !== undefined;
  const sightings = { earlier, during: seen, later, now: isKnown ? values : undefined };
  const names = new Set(
    [...seen, ...earlier.toReversed(), ...later].flatMap(({ name }) => name ?? []),
  );
  const all = [...new Set([...names, ...values.keys()])];
  const writes = seen.filter(({ isWrite }) => isWrite);
  const show = showing(previewBytes);
  return {
    as_of: formatTime(nowMs),
    before: valuesBefore(id, all.slice(0, NAMES_MAX).sort(), sightings, show),
    changes: writes.slice(0, CHANGES_MAX).map(({ invocation, index, atMs, name, value }) => {
      const change = { invocation, index, at: formatTime(atMs), name: name ?? null };
      return { ...change, value: show(value) } satisfies StateChange;
    }),
    is_cut: all.length > NAMES_MAX || writes.length > CHANGES_MAX,
  };
}

async function readOthers(
  partition: InspectedPartition,
  { id, others: ids }: HistoryQuestion,
  own: InvocationStatus,
) {
  const others: (Sighting & { readonly isOfEarlier: boolean })[] = [];
  const ownEndMs = endOf(own) ?? Number.POSITIVE_INFINITY;
  let [stepCount, isWhole] = [0, true];
  for (const other of ids) {
    if (other === id) continue;
    const { status, steps } = await partition.read((state) => {
      const found = state.invocation(other);
      const isRead = found !== undefined && !isShared(found) && stepCount < STEPS_MAX;
      return { status: found, steps: isRead ? ownSteps(state, other)?.steps : undefined };
    });
    // Shared handlers write nothing, and may read what was there when their attempt began.
    if (status === undefined || isShared(status)) continue;
    const isOfEarlier = (startedAtOf(status) ?? ownEndMs) < ownEndMs;
    if (steps === undefined && !isOfEarlier) isWhole = false;
    stepCount += steps?.length ?? 0;
    for (const each of sightingsIn(other, steps ?? [])) others.push({ ...each, isOfEarlier });
  }
  return { others: others.sort(byTime), isWhole };
}

function byTime(left: Sighting, right: Sighting): number {
  return left.atMs - right.atMs;
}

function isShared({ metadata }: InvocationStatus): boolean {
  return metadata.target.handlerType === "shared";
}

function endOf(status: InvocationStatus): number | undefined {
  return status.kind === "completed" ? status.completedAtMs : undefined;
}

function sightingsIn(invocation: string, steps: readonly Step[]): Sighting[] {
  return steps.flatMap(({ index, kind, name, startMs: atMs, input, result }) => {
    const { state } = factsOfKind(kind);
    if (state === undefined) return [];
    const isWrite = state === "writes";
    const named = kind === "clear-all-state" ? undefined : name;
    return { invocation, index, atMs, name: named, value: isWrite ? input : result, isWrite };
  });
}

type Show = (value: Uint8Array | undefined) => PastValue["value"];

function showing(previewBytes: number): Show {
  let left = SHOWN_BYTES_MAX;
  return (value) => {
    if (value === undefined) return null;
    const bytesMax = Math.min(previewBytes, Math.max(LITTLE_BYTES, left));
    const { text, isText, isWhole } = previewOf(value, bytesMax);
    left -= text.length;
    return { text, bytes: value.length, is_text: isText, is_whole: isWhole };
  };
}

/** What each name had before an invocation, from the best witness there is. */
export function valuesBefore(
  id: string,
  names: readonly string[],
  { earlier, during, later, now }: Sightings,
  show: Show,
): readonly PastValue[] {
  const [lastBefore, firstAfter] = [firstOf(earlier.toReversed()), firstOf([...during, ...later])];
  return names.map((name) => {
    const [before, after] = [lastBefore(name), firstAfter(name)];
    const from = (source: PastValue["source"], { invocation, value }: Sighting): PastValue => {
      return { name, source, invocation, value: show(value) };
    };
    if (after?.isWrite === false && after.invocation === id) return from("read", after);
    if (before !== undefined) return from("earlier", before);
    if (after?.isWrite === false && now !== undefined) return from("later", after);
    const isAsNow = after === undefined && now !== undefined;
    const value = isAsNow ? show(now.get(name)) : null;
    return { name, source: isAsNow ? "now" : "unknown", invocation: null, value };
  });
}

/** Finds the first sighting that is about a name. */
function firstOf(sightings: readonly Sighting[]): (name: string) => Sighting | undefined {
  const first = new Map<string | undefined, Sighting>();
  for (const each of sightings) {
    if (!first.has(each.name)) first.set(each.name, each);
    if (each.name === undefined) break;
  }
  return (name) => first.get(name) ?? first.get(undefined);
}
