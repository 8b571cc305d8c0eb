/**
 * Reads the snapshots of a partition from the store, including those that other clusters have
 * written.
 */
import { hasCode } from "#core/errors/index";
import { isListingRefused, type ObjectStore } from "#platform/object-store/object-store";
import { readImageParts } from "./image-parts.ts";
import {
  decodeLatestFile,
  decodeSnapshotMetadata,
  IMAGE_FORMAT,
  JSON_BYTES_MAX,
  type LatestSnapshot,
  latestFileKey,
  logIndexOfSnapshotFolder,
  type RetainedSnapshot,
  type SnapshotMetadata,
  snapshotDamagedError,
  snapshotTooNewError,
} from "./snapshot-format.ts";
import { isNewerSnapshot, snapshotPositionOf } from "./snapshot-order.ts";

/** `latest.json`, with the version it was read at. */
export interface StoredLatestSnapshot<Latest = LatestSnapshot> {
  readonly latest: Latest;
  /** `undefined` if there is no such object. */
  readonly version: string | undefined;
  /**
   * The problem with `latest.json`, if it is damaged or missing and `latest` was rebuilt from the
   * snapshots.
   */
  readonly damage?: string;
}

export type SnapshotLocation = Pick<LatestSnapshot, "partition_id" | "snapshot_id" | "path">;

/**
 * Reads `latest.json` of a partition.
 *
 * @throws ServerError `SNAPSHOT_DAMAGED`, `SNAPSHOT_TOO_NEW`
 */
export async function readLatestFile(
  store: ObjectStore,
  partitionId: number,
): Promise<StoredLatestSnapshot | undefined> {
  const objectKey = latestFileKey(partitionId);
  const object = await store.get(objectKey, JSON_BYTES_MAX);
  return object && { latest: checkedLatest(object.bytes, partitionId), version: object.version };
}

/**
 * Reads `latest.json` of a partition. If that is damaged or missing, rebuilds its contents by
 * listing the snapshots.
 * @param isWanted filters the listed snapshots, for example to omit those of another cluster
 */
export async function findLatestSnapshot(
  store: ObjectStore,
  partitionId: number,
  isWanted: (metadata: SnapshotMetadata) => boolean = () => true,
): Promise<StoredLatestSnapshot | undefined> {
  const object = await store.get(latestFileKey(partitionId), JSON_BYTES_MAX);
  let damage = `there is no "${latestFileKey(partitionId)}"`;
  if (object !== undefined) {
    try {
      return { latest: checkedLatest(object.bytes, partitionId), version: object.version };
    } catch (error) {
      if (!hasCode(error, "SNAPSHOT_DAMAGED")) throw error;
      damage = error.message;
    }
  }
  const latest = await rebuildLatestByListing(store, partitionId, isWanted);
  return latest && { latest, version: object?.version, damage };
}

/**
 * Like `findLatestSnapshot`, but for a node that exports snapshots: if it may not list objects, a
 * missing `latest.json` counts as "no snapshot yet". That is safe for an export, which overwrites
 * no existing snapshot, but not for a restore.
 */
export async function findLatestSnapshotForExport(
  store: ObjectStore,
  partitionId: number,
  isWanted?: (metadata: SnapshotMetadata) => boolean,
): Promise<StoredLatestSnapshot | undefined> {
  try {
    return await findLatestSnapshot(store, partitionId, isWanted);
  } catch (error) {
    if (!isListingRefused(error)) throw error;
    // A damaged `latest.json` has to be repaired, which requires listing.
    if ((await store.get(latestFileKey(partitionId), JSON_BYTES_MAX)) !== undefined) throw error;
    return undefined;
  }
}

/**
 * Builds the contents of `latest.json` from all complete snapshots. A snapshot is complete if it
 * has metadata, which is written after its parts and removed before them.
 */
export async function rebuildLatestByListing(
  store: ObjectStore,
  partitionId: number,
  isWanted: (metadata: SnapshotMetadata) => boolean,
): Promise<LatestSnapshot | undefined> {
  const objects = await store.list(`${partitionId}/lsn_`);
  const found: { readonly metadata: SnapshotMetadata; readonly entry: RetainedSnapshot }[] = [];
  for (const { key } of objects) {
    const path = key.split("/")[1] ?? "";
    if (!key.endsWith("/metadata.json") || logIndexOfSnapshotFolder(path) === undefined) continue;
    const metadata = await readSnapshotMetadataIfIntact(store, key);
    if (metadata?.partition_id !== partitionId || !isWanted(metadata)) continue;
    const { snapshot_id, min_applied_lsn, term, created_at, image } = metadata;
    const entry = { snapshot_id, min_applied_lsn, term, path, created_at, bytes: image.bytes };
    found.push({ metadata, entry });
  }
  found.sort((left, right) =>
    isNewerSnapshot(snapshotPositionOf(left.entry), snapshotPositionOf(right.entry)) ? -1 : 1,
  );
  const [newest] = found;
  if (newest === undefined) return undefined;
  const { version, cluster_name, cluster_fingerprint, node_name } = newest.metadata;
  const { bytes: _, ...named } = newest.entry;
  return {
    version,
    cluster_name,
    cluster_fingerprint,
    node_name,
    partition_id: partitionId,
    ...named,
    retained_snapshots: found.map(({ entry }) => entry),
  };
}

/**
 * Reads and checks the metadata of a snapshot.
 * @throws ServerError `SNAPSHOT_DAMAGED`, `SNAPSHOT_TOO_NEW`
 */
export async function readSnapshotMetadata(
  store: ObjectStore,
  { partition_id: partitionId, path, snapshot_id: snapshotId }: SnapshotLocation,
): Promise<SnapshotMetadata> {
  const objectKey = `${partitionId}/${path}/metadata.json`;
  const object = await store.get(objectKey, JSON_BYTES_MAX);
  if (object === undefined) throw snapshotDamagedError(objectKey, "it is missing");
  const metadata = decodeSnapshotMetadata(object.bytes, objectKey);
  const isSame = metadata.partition_id === partitionId && metadata.snapshot_id === snapshotId;
  if (!isSame) throw snapshotDamagedError(objectKey, "it is of another snapshot");
  const { format } = metadata.image;
  if (format !== IMAGE_FORMAT)
    throw snapshotTooNewError(objectKey, `this build reads no "${format}"`);
  return metadata;
}

/** Describes the snapshots after a given one that have no usable metadata. */
export async function listUnreadableSnapshots(
  store: ObjectStore,
  { partition_id: partitionId, min_applied_lsn: after }: SnapshotMetadata,
): Promise<string[]> {
  const objects = await store.list(`${partitionId}/lsn_`);
  const found: string[] = [];
  for (const path of new Set(objects.map(({ key }) => key.split("/")[1] ?? ""))) {
    if ((logIndexOfSnapshotFolder(path) ?? after) <= after) continue;
    const metadata = await readSnapshotMetadataIfIntact(
      store,
      `${partitionId}/${path}/metadata.json`,
    );
    if (metadata === undefined) found.push(`${path}: its metadata is damaged or missing`);
  }
  return found;
}

/** Reads the image of a snapshot; see `readImageParts`. */
export function readSnapshotImage(
  store: ObjectStore,
  { partition_id: partitionId, path }: SnapshotLocation,
  metadata: SnapshotMetadata,
): AsyncIterable<Uint8Array> {
  return readImageParts(store, `${partitionId}/${path}`, metadata.image);
}

/** Reads `metadata.json` of a snapshot. Returns undefined if it is missing or damaged. */
export async function readSnapshotMetadataIfIntact(
  store: ObjectStore,
  objectKey: string,
): Promise<SnapshotMetadata | undefined> {
  try {
    const object = await store.get(objectKey, JSON_BYTES_MAX);
    return object && decodeSnapshotMetadata(object.bytes, objectKey);
  } catch (error) {
    if (hasCode(error, "SNAPSHOT_DAMAGED")) return undefined;
    throw error;
  }
}

function checkedLatest(bytes: Uint8Array, partitionId: number): LatestSnapshot {
  const objectKey = latestFileKey(partitionId);
  const latest = decodeLatestFile(bytes, objectKey);
  if (latest.partition_id !== partitionId)
    throw snapshotDamagedError(objectKey, "it is of another partition");
  return latest;
}
