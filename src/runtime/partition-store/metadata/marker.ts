/** The marker row, which says whether the tables of a partition can be used. */
import { assert } from "#base/assert";
import { bool, decode, encode, field, message, optional, repeated, uint } from "#base/wire-codec";
import { type KeyValueEngine, WriteBatch } from "#engine";
import { changeNoteRange, partitionMarkerKey, partitionRange, scopeListKey } from "../keys.ts";

/**
 * Records a possible loss of log records: replicas that no longer exist may have had records after
 * `index` that this replica never got.
 */
export interface ReplicaRollback {
  readonly index: number;
  /** Outbox messages from log records after `index` get sequence numbers above this value. */
  readonly sequence: number;
}

/** Says which replica a partition's tables belong to, and whether they are complete. */
export interface PartitionMarker {
  /** True while an image is being restored, so that the tables are incomplete. */
  readonly isRestoring: boolean;
  /**
   * The id of the replica whose log was applied to these tables. Undefined in tables written by
   * versions that did not record it.
   */
  readonly replicaId: number | undefined;
  /** The rollbacks in that replica's log, by ascending index. */
  readonly rollbacks: readonly ReplicaRollback[];
}

const rollbackCodec = message<ReplicaRollback>({ index: field(1, uint), sequence: field(2, uint) });

const markerCodec = message<PartitionMarker>({
  isRestoring: field(1, bool),
  replicaId: optional(2, uint),
  rollbacks: repeated(3, rollbackCodec),
});

export async function readPartitionMarker(
  engine: KeyValueEngine,
  partitionId: number,
): Promise<PartitionMarker | undefined> {
  const row = await engine.get(partitionMarkerKey(partitionId));
  return row === undefined ? undefined : decode(markerCodec, row);
}

/**
 * Reads the marker of a partition that is being opened. Rejects if an unfinished restore has left
 * incomplete tables, which `preparePartitionTables` removes.
 */
export async function readMarkerOfCompleteTables(
  engine: KeyValueEngine,
  partitionId: number,
): Promise<PartitionMarker | undefined> {
  const marker = await readPartitionMarker(engine, partitionId);
  const isWhole = marker?.isRestoring !== true;
  assert(isWhole, `tables are whole when they are opened (partition ${partitionId})`);
  return marker;
}

export function putPartitionMarker(
  batch: WriteBatch,
  partitionId: number,
  marker: PartitionMarker,
): void {
  batch.put(partitionMarkerKey(partitionId), encode(markerCodec, marker));
}

/**
 * Prepares a partition's tables to be opened by a replica. Removes the rows of an unfinished
 * restore, or of an earlier replica.
 * @param replicaId undefined accepts the tables of any replica
 * @returns true if rows were removed, so that the partition starts empty
 */
export async function preparePartitionTables(
  engine: KeyValueEngine,
  partitionId: number,
  replicaId: number | undefined,
): Promise<boolean> {
  const marker = await readPartitionMarker(engine, partitionId);
  const isForeign = marker?.replicaId !== undefined && marker.replicaId !== replicaId;
  const isUseless = marker?.isRestoring === true || (replicaId !== undefined && isForeign);
  if (!isUseless && (replicaId === undefined || marker?.replicaId === replicaId)) return false;
  const batch = new WriteBatch();
  if (isUseless) {
    const { start, end } = partitionRange(partitionId);
    batch.deleteRange(start, end);
    batch.delete(scopeListKey(partitionId));
  }
  const rollbacks = isForeign ? [] : (marker?.rollbacks ?? []);
  putPartitionMarker(batch, partitionId, { isRestoring: false, replicaId, rollbacks });
  await engine.write(batch);
  return isUseless;
}

/** Removes everything of a partition, durably. */
export async function wipePartition(engine: KeyValueEngine, partitionId: number): Promise<void> {
  const { start, end } = partitionRange(partitionId);
  const batch = new WriteBatch();
  batch.deleteRange(start, end);
  batch.delete(partitionMarkerKey(partitionId));
  const notes = changeNoteRange(partitionId);
  batch.deleteRange(notes.start, notes.end);
  batch.delete(scopeListKey(partitionId));
  await engine.write(batch);
  await engine.flush();
}

/** Durably records a rollback of the replica, and returns all rollbacks that still apply. */
export async function addRollback(
  engine: KeyValueEngine,
  partitionId: number,
  added: ReplicaRollback,
  writtenIndex: number,
): Promise<readonly ReplicaRollback[]> {
  const {
    isRestoring = false,
    replicaId,
    rollbacks = [],
  } = (await readPartitionMarker(engine, partitionId)) ?? {};
  // Drop rollbacks below `writtenIndex`: each makes the outbox sequence number jump ahead, and the
  // stored number already includes those jumps.
  const counting = rollbacks.filter(({ index }) => index >= writtenIndex && index < added.index);
  const all = [...counting, added];
  const batch = new WriteBatch();
  putPartitionMarker(batch, partitionId, { isRestoring, replicaId, rollbacks: all });
  await engine.write(batch);
  await engine.flush();
  return all;
}
