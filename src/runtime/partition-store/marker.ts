/** The row that says whether the tables of a partition can be used. */
import { assert } from "#base/assert";
import { bool, decode, encode, field, message, optional, repeated, uint } from "#base/wire-codec";
import { type KeyValueEngine, WriteBatch } from "#engine";
import { markerKey, noteRange, partitionRange, scopesKey } from "./keys.ts";

/** A place in the log behind which other replicas knew more than this one, and were lost. */
export interface SetBack {
  readonly index: number;
  /** Number that the messages behind it begin after. */
  readonly sequence: number;
}

/** Whose tables these are, and whether they are whole. */
export interface Marker {
  /** Rows of an image are being written: what is there is a part of a state. */
  readonly isRestoring: boolean;
  /** Replica whose log the tables follow; undefined in tables of builds that did not note it. */
  readonly replicaId: number | undefined;
  /** Places in the log of that replica, ascending. */
  readonly setBacks: readonly SetBack[];
}

const setBackCodec = message<SetBack>({ index: field(1, uint), sequence: field(2, uint) });

const markerCodec = message<Marker>({
  isRestoring: field(1, bool),
  replicaId: optional(2, uint),
  setBacks: repeated(3, setBackCodec),
});

export async function readMarker(
  engine: KeyValueEngine,
  partitionId: number,
): Promise<Marker | undefined> {
  const row = await engine.get(markerKey(partitionId));
  return row === undefined ? undefined : decode(markerCodec, row);
}

/**
 * Reads the marker of a partition that is opened; rejects when a restore has left a part of a state
 * behind, which `preparePartition` removes.
 */
export async function readWholeMarker(
  engine: KeyValueEngine,
  partitionId: number,
): Promise<Marker | undefined> {
  const marker = await readMarker(engine, partitionId);
  const isWhole = marker?.isRestoring !== true;
  assert(isWhole, `tables are whole when they are opened (partition ${partitionId})`);
  return marker;
}

export function putMarker(batch: WriteBatch, partitionId: number, marker: Marker): void {
  batch.put(markerKey(partitionId), encode(markerCodec, marker));
}

/**
 * Makes the tables of a partition fit to be opened by a replica: removes what a restore left
 * unfinished, and what belongs to an earlier replica.
 *
 * @param replicaId undefined takes the tables as they are
 * @returns true if rows were removed, so that the partition starts from nothing
 */
export async function preparePartition(
  engine: KeyValueEngine,
  partitionId: number,
  replicaId: number | undefined,
): Promise<boolean> {
  const marker = await readMarker(engine, partitionId);
  const isForeign = marker?.replicaId !== undefined && marker.replicaId !== replicaId;
  const isUseless = marker?.isRestoring === true || (replicaId !== undefined && isForeign);
  if (!isUseless && (replicaId === undefined || marker?.replicaId === replicaId)) return false;
  const batch = new WriteBatch();
  if (isUseless) {
    const { start, end } = partitionRange(partitionId);
    batch.deleteRange(start, end);
    batch.delete(scopesKey(partitionId));
  }
  const setBacks = isForeign ? [] : (marker?.setBacks ?? []);
  putMarker(batch, partitionId, { isRestoring: false, replicaId, setBacks });
  await engine.write(batch);
  return isUseless;
}

/** Removes everything of a partition, durably. */
export async function wipePartition(engine: KeyValueEngine, partitionId: number): Promise<void> {
  const { start, end } = partitionRange(partitionId);
  const batch = new WriteBatch();
  batch.deleteRange(start, end);
  batch.delete(markerKey(partitionId));
  const notes = noteRange(partitionId);
  batch.deleteRange(notes.start, notes.end);
  batch.delete(scopesKey(partitionId));
  await engine.write(batch);
  await engine.flush();
}

/** Adds a place where a replica was set back, durably; returns all that still count. */
export async function addSetBack(
  engine: KeyValueEngine,
  partitionId: number,
  added: SetBack,
  writtenIndex: number,
): Promise<readonly SetBack[]> {
  const {
    isRestoring = false,
    replicaId,
    setBacks = [],
  } = (await readMarker(engine, partitionId)) ?? {};
  // What was written from behind a place has the numbers that begin there.
  const counting = setBacks.filter(({ index }) => index >= writtenIndex && index < added.index);
  const all = [...counting, added];
  const batch = new WriteBatch();
  putMarker(batch, partitionId, { isRestoring, replicaId, setBacks: all });
  await engine.write(batch);
  await engine.flush();
  return all;
}
