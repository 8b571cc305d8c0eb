import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import { hasCode, ServerError } from "#core/errors/index";
import { isListingRefused, type ObjectStore } from "#platform/object-store/object-store";
import { writeImage } from "./image-parts.ts";
import {
  findLatestSnapshotForExport,
  readSnapshotMetadataIfIntact,
  type StoredLatestSnapshot,
} from "./read-snapshots.ts";
import {
  encodeSnapshotJson,
  IMAGE_FORMAT,
  type LatestSnapshot,
  latestFileKey,
  logIndexOfSnapshotFolder,
  type RetainedSnapshot,
  type SnapshotMetadata,
  type SnapshotOrigin,
  snapshotFolder,
} from "./snapshot-format.ts";
import { isNewerSnapshot, snapshotPositionOf } from "./snapshot-order.ts";

/** Identifies the cluster and the node that write to an archive. */
export interface ArchiveIdentity {
  readonly clusterName: string;
  readonly clusterFingerprint: bigint;
  /**
   * The fingerprint of the cluster whose snapshots this cluster may overwrite, because it was
   * restored from them; see `ORIGIN_DOCUMENT`.
   */
  readonly restoredFrom: bigint | undefined;
  readonly nodeName: string;
}

export interface SnapshotArchiveOptions {
  readonly store: ObjectStore;
  readonly identity: ArchiveIdentity;
  readonly retainedCount: number;
  /**
   * Checks that the snapshot folder still belongs to this cluster. Called before the files of an
   * interrupted export are removed.
   */
  isStillOwn?(): Promise<boolean>;
  readonly clock: Pick<Clock, "nowMs">;
  readonly random: Random;
  readonly logger: Logger;
}

export interface ExportedImage {
  readonly partitionId: number;
  readonly keys: { readonly start: bigint; readonly end: bigint };
  readonly index: number;
  readonly term: number;
  chunks(): AsyncIterable<Uint8Array>;
  /** Throws once another replica may be the leader. The image is then not published. */
  assertCurrent(): void;
}

/**
 * The metadata document with the fingerprint of the cluster from which this one was restored, and
 * whose snapshots it may overwrite. Only restores by earlier versions of Stet have it; other
 * restored clusters use a separate folder.
 */
export const ORIGIN_DOCUMENT = "snapshots/restored-from";

const ID_BYTES = 12;
const DELETIONS_MAX = 8;
/** The most attempts to publish a snapshot while other writers change `latest.json` first. */
const PUBLISH_TRIES = 3;

/**
 * Writes and removes the snapshots of one cluster's partitions in an object store.
 *
 * A snapshot is valid once `latest.json` names it. That file is written last, and only if no other
 * node has written it meanwhile. The next export removes files that `latest.json` never named, if
 * this cluster wrote them.
 */
export class SnapshotArchive {
  readonly #options: SnapshotArchiveOptions;

  constructor(options: SnapshotArchiveOptions) {
    this.#options = options;
  }

  /** The location of the snapshots, for messages to users. */
  get location(): string {
    return this.#options.store.location;
  }

  /**
   * Returns the snapshots of a partition that can be restored.
   * @throws ServerError `SNAPSHOT_MISMATCH` if another cluster has written them
   */
  async latest(partitionId: number): Promise<StoredLatestSnapshot | undefined> {
    const { store } = this.#options;
    const stored = await findLatestSnapshotForExport(store, partitionId, (metadata) =>
      this.#isOwn(metadata),
    );
    if (stored === undefined) return undefined;
    this.#assertOwn(stored.latest, latestFileKey(partitionId));
    return { ...stored, latest: await withTerm(store, stored.latest) };
  }

  /**
   * Writes a snapshot, makes it the latest, and removes the snapshots that are no longer retained.
   * @returns the latest snapshot, which is an existing one if that is at least as new
   * @throws ServerError `SNAPSHOT_MISMATCH`, or the error of the image or the store. The latest
   *   snapshot is then unchanged, or the new one if only its acknowledgement was lost.
   */
  async write(image: ExportedImage): Promise<LatestSnapshot> {
    const { partitionId, index } = image;
    const before = await this.latest(partitionId);
    if (before !== undefined && !isNewerSnapshot(image, snapshotPositionOf(before.latest)))
      return before.latest;
    const snapshotId = `snap_${hexOf(this.#options.random.nextBytes(ID_BYTES))}`;
    const folder = snapshotFolder(index, snapshotId);
    try {
      const snapshot = await this.#writeSnapshot(image, { snapshotId, folder });
      const latest = await this.#publish(image, snapshot);
      const isPublished = latest.snapshot_id === snapshotId;
      if (!isPublished) await this.#removeFolders(partitionId, (other) => other === folder);
      else await this.#removeOthers(latest, before?.latest);
      return latest;
    } catch (error) {
      await this.#removeUnpublished(partitionId, folder);
      throw error;
    }
  }

  #origin(): SnapshotOrigin {
    const { identity, clock } = this.#options;
    return {
      cluster_name: identity.clusterName,
      cluster_fingerprint: identity.clusterFingerprint.toString(),
      node_name: identity.nodeName,
      created_at: new Date(clock.nowMs()).toISOString(),
    };
  }

  async #writeSnapshot(
    image: ExportedImage,
    { snapshotId, folder }: { readonly snapshotId: string; readonly folder: string },
  ): Promise<RetainedSnapshot> {
    const { store } = this.#options;
    const { partitionId, index, term, keys } = image;
    const path = `${partitionId}/${folder}`;
    const origin = this.#origin();
    const stored = await writeImage(store, path, image.chunks());
    const metadata = encodeSnapshotJson<SnapshotMetadata>({
      ...origin,
      partition_id: partitionId,
      snapshot_id: snapshotId,
      min_applied_lsn: index,
      term,
      key_range: { start: keys.start.toString(), end: keys.end.toString() },
      image: { format: IMAGE_FORMAT, ...stored },
    });
    await store.put(`${path}/metadata.json`, metadata);
    return {
      snapshot_id: snapshotId,
      min_applied_lsn: index,
      term,
      path: folder,
      created_at: origin.created_at,
      bytes: stored.bytes,
    };
  }

  /** Makes a snapshot the latest, unless one that is at least as new has appeared meanwhile. */
  async #publish(image: ExportedImage, snapshot: RetainedSnapshot): Promise<LatestSnapshot> {
    const { store, retainedCount } = this.#options;
    const { partitionId } = image;
    const objectKey = latestFileKey(partitionId);
    for (let tries = 1; ; tries++) {
      const before = await this.latest(partitionId);
      const named = before?.latest.retained_snapshots ?? [];
      const others = named.filter(({ path }) => path !== snapshot.path);
      const isNamed = before?.damage === undefined && others.length < named.length;
      const isLate =
        others[0] !== undefined && !isNewerSnapshot(image, snapshotPositionOf(others[0]));
      if (before !== undefined && (isNamed || isLate)) return before.latest;
      image.assertCurrent();
      const { bytes: _, ...newest } = snapshot;
      const contents = {
        ...this.#origin(),
        partition_id: partitionId,
        ...newest,
        retained_snapshots: [snapshot, ...others].slice(0, retainedCount),
      };
      const replaces = { version: before?.version };
      try {
        await store.put(objectKey, encodeSnapshotJson<LatestSnapshot>(contents), { replaces });
        return { version: 1, ...contents };
      } catch (error) {
        // The conflict may be this node's own write, whose acknowledgement was lost. The retry
        // detects that.
        if (!hasCode(error, "OBJECT_CHANGED") || tries >= PUBLISH_TRIES) throw error;
      }
    }
  }

  /**
   * Removes old snapshots that are not retained, and unfinished exports that are older than the
   * latest. Objects of another cluster stay.
   */
  async #removeOthers(latest: LatestSnapshot, before: LatestSnapshot | undefined): Promise<void> {
    const kept = new Set(latest.retained_snapshots.map(({ path }) => path));
    try {
      await this.#removeFolders(latest.partition_id, async (folder, keys) => {
        const index = logIndexOfSnapshotFolder(folder);
        return index !== undefined && !kept.has(folder) && this.#isOutdated(keys, index, latest);
      }).catch((error: unknown) => {
        if (!isListingRefused(error)) throw error;
        return this.#removeNamed(before, kept);
      });
    } catch (error) {
      // Only warn: the next export finds the old snapshots again, and retries their removal.
      this.#options.logger.warn("Could not remove old snapshots", {
        partition: latest.partition_id,
        error,
      });
    }
  }

  /**
   * Without list permission, removes old snapshots by their names in the previous `latest.json`.
   * Leftovers of interrupted exports stay.
   */
  async #removeNamed(before: LatestSnapshot | undefined, kept: ReadonlySet<string>): Promise<void> {
    const { store, identity } = this.#options;
    for (const { path } of before?.retained_snapshots ?? []) {
      const folder = `${before?.partition_id}/${path}`;
      const metadataKey = `${folder}/metadata.json`;
      const metadata = kept.has(path)
        ? undefined
        : await readSnapshotMetadataIfIntact(store, metadataKey);
      if (metadata === undefined) continue;
      if (BigInt(metadata.cluster_fingerprint) !== identity.clusterFingerprint) continue;
      await this.#remove([
        metadataKey,
        ...metadata.image.parts.map(({ name }) => `${folder}/${name}`),
      ]);
    }
  }

  async #removeUnpublished(partitionId: number, folder: string): Promise<void> {
    try {
      const stored = await this.latest(partitionId);
      const isNamed =
        stored?.damage === undefined &&
        stored?.latest.retained_snapshots.some(({ path }) => path === folder) === true;
      if (!isNamed) await this.#removeFolders(partitionId, (other) => other === folder);
    } catch (error) {
      this.#options.logger.debug("An unfinished snapshot is left for the next export", {
        partition: partitionId,
        folder,
        error,
      });
    }
  }

  async #removeFolders(
    partitionId: number,
    isRemoved: (folder: string, keys: readonly string[]) => boolean | Promise<boolean>,
  ): Promise<void> {
    const { store } = this.#options;
    const objects = await store.list(`${partitionId}/lsn_`);
    const folders = Map.groupBy(objects, ({ key }) => key.split("/")[1] ?? "");
    for (const [folder, entries] of folders) {
      const keys = entries.map(({ key }) => key);
      if (await isRemoved(folder, keys)) await this.#remove(keys);
    }
  }

  async #remove(keys: readonly string[]): Promise<void> {
    const { store } = this.#options;
    // Delete the metadata first, so that a partly deleted snapshot is never taken for complete.
    for (const key of keys.filter(isMetadata)) await store.delete(key);
    const parts = keys.filter((key) => !isMetadata(key));
    for (let position = 0; position < parts.length; position += DELETIONS_MAX) {
      const some = parts.slice(position, position + DELETIONS_MAX);
      await Promise.all(some.map((key) => store.delete(key)));
    }
  }

  /**
   * True if a snapshot, complete or not, was written by this cluster and is not newer than the
   * latest, so that it may be removed.
   */
  async #isOutdated(
    keys: readonly string[],
    index: number,
    latest: LatestSnapshot,
  ): Promise<boolean> {
    const { store, identity, isStillOwn } = this.#options;
    const metadataKey = keys.find(isMetadata);
    const metadata = metadataKey && (await readSnapshotMetadataIfIntact(store, metadataKey));
    // A folder without metadata is an interrupted export of the cluster that owns the store.
    if (!metadata) return index <= latest.min_applied_lsn && ((await isStillOwn?.()) ?? true);
    if (isNewerSnapshot(snapshotPositionOf(metadata), snapshotPositionOf(latest))) return false;
    return BigInt(metadata.cluster_fingerprint) === identity.clusterFingerprint;
  }

  #isOwn({ cluster_name: clusterName, cluster_fingerprint: fingerprint }: SnapshotOrigin): boolean {
    const { identity } = this.#options;
    const fingerprints = [identity.clusterFingerprint, identity.restoredFrom];
    return clusterName === identity.clusterName && fingerprints.includes(BigInt(fingerprint));
  }

  #assertOwn(latest: SnapshotOrigin, objectKey: string): void {
    if (this.#isOwn(latest)) return;
    const { clusterName, clusterFingerprint } = this.#options.identity;
    const found = `${latest.cluster_name} (${latest.cluster_fingerprint})`;
    throw new ServerError(
      "SNAPSHOT_MISMATCH",
      `"${objectKey}" in ${this.location} belongs to cluster ${found}, not to ${clusterName} ` +
        `(${clusterFingerprint}). Choose another destination`,
      { details: { key: objectKey, clusterName: latest.cluster_name } },
    );
  }
}

/** Fills in the term, which earlier versions stored only in `metadata.json`. */
async function withTerm(store: ObjectStore, latest: LatestSnapshot): Promise<LatestSnapshot> {
  if (latest.term !== undefined) return latest;
  const key = `${latest.partition_id}/${latest.path}/metadata.json`;
  const term = (await readSnapshotMetadataIfIntact(store, key))?.term;
  const [newest, ...others] = latest.retained_snapshots;
  return {
    ...latest,
    term,
    retained_snapshots: [{ ...newest, term } as RetainedSnapshot, ...others],
  };
}

function isMetadata(key: string): boolean {
  return key.endsWith("/metadata.json");
}

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}
