/** Finds the reads and writes of state in a journal, and holds only what a response can show. */
import { copyBytes } from "#base/copy-bytes";
import { traitsOfStepKind } from "#core/journal/index";
import type { InvocationId, InvocationStatus } from "#core/model/index";
import type { InspectedPartition } from "#runtime/partition/index";
import { hasNoJournal, visitSteps } from "./journal-view.ts";

/** A value of an object's state, which may be truncated to save memory. */
export interface HeldValue {
  value: Uint8Array | undefined;
  /** The size of the whole value in bytes. Set if `value` may be truncated. */
  bytes?: number | undefined;
}

/**
 * One read or write of a state value, as a journal records it. An undefined name means that all
 * state was cleared.
 */
export interface StateAccess extends HeldValue {
  readonly invocation: string;
  readonly index: number;
  readonly atMs: number;
  readonly name: string | undefined;
  readonly isWrite: boolean;
}

/** The size of a short preview. */
export const LITTLE_BYTES = 120;
/**
 * State values are kept up to this many bytes at the start of a journal, and as many at its end.
 * Values in between are cut to a short preview, since a response shows the state before an
 * invocation and its last writes.
 */
const END_BYTES_MAX = 8 * 1024 * 1024;

/**
 * Returns an invocation's reads and writes of state, and the number and size of its journal steps.
 * Accesses that a restart copied from an earlier invocation are left out. Returns undefined if the
 * journal is not retained.
 */
export async function readStateAccesses(
  partition: InspectedPartition,
  id: InvocationId,
  { status, previewBytes }: { readonly status: InvocationStatus; readonly previewBytes: number },
) {
  if (hasNoJournal(status)) return undefined;
  const { restartedFrom, createdAtMs } = status.metadata;
  const accesses = new Map<number, StateAccess>();
  const latest = new Set<StateAccess>();
  let [stepCount, byteCount, lastIndex, firstBytes, latestBytes] = [0, 0, -1, 0, 0];
  const hold = (access: StateAccess): void => {
    const bytes = shorten(access, previewBytes);
    if (firstBytes < END_BYTES_MAX) firstBytes += bytes;
    else {
      latest.add(access);
      latestBytes += bytes;
    }
    while (latestBytes > END_BYTES_MAX) {
      const oldest = latest.values().next().value as StateAccess;
      latest.delete(oldest);
      latestBytes -= oldest.value?.length ?? 0;
      shorten(oldest, LITTLE_BYTES);
    }
  };
  await visitSteps(partition, { id, status, from: 0 }, (step) => {
    const { index, kind, startMs: atMs, input, result } = step;
    if (restartedFrom !== undefined && atMs <= createdAtMs) return true;
    if (index > lastIndex) [stepCount, byteCount] = [stepCount + 1, byteCount + step.name.length];
    lastIndex = Math.max(lastIndex, index);
    byteCount += (input?.length ?? 0) + (result?.length ?? 0);
    const { state } = traitsOfStepKind(kind);
    if (state === undefined) return true;
    const isWrite = state === "writes";
    const name = kind === "clear-all-state" ? undefined : step.name;
    const value = isWrite ? input : result;
    const access = { invocation: id, index, atMs, name, value, bytes: value?.length, isWrite };
    accesses.set(index, access);
    hold(access);
    return true;
  });
  return { accesses: [...accesses.values()], stepCount, byteCount };
}

/**
 * Replaces a value by a copy of its beginning, and returns the copy's size. The byte after the
 * preview is kept too, since it shows whether the preview ends inside a character.
 */
function shorten(held: HeldValue, previewBytes: number): number {
  const { value } = held;
  held.value = value && copyBytes(value, 0, Math.min(value.length, previewBytes + 1));
  return held.value?.length ?? 0;
}
