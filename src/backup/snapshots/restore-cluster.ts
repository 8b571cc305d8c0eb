import { createHash } from "node:crypto";
import { WireFormatError } from "#base/byte-reader";
import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { ClusterSeedData, PartitionSeedData } from "#cluster";
import { ServerError } from "#core/errors/index";
import { PARTITION_COUNT_MAX, uniformPartitionKeyRange } from "#partitioning";
import type { ObjectStore } from "#platform/object-store/object-store";
import { type ChosenSnapshot, SnapshotChooser } from "./choose-snapshot.ts";
import type { SnapshotMetrics } from "./export-metrics.ts";
import { findSnapshotsToRestore } from "./find-source.ts";
import { readSnapshotImage } from "./read-snapshots.ts";
import { encodeRestoreReport } from "./restore-report.ts";
import {
  CLUSTER_FILE_BYTES_MAX,
  CLUSTER_FILE_KEY,
  type ClusterDocumentsFile,
  decodeClusterDocuments,
  type SnapshotMetadata,
  snapshotDamagedError,
} from "./snapshot-format.ts";

export interface SnapshotRestoreOptions {
  /** The object store that holds the snapshots. A restore never writes to it. */
  readonly store: ObjectStore;
  /**
   * True if the store was given by the setting `restore-from`. Its snapshots are then accepted even
   * if their cluster has another name.
   */
  readonly isNamed: boolean;
  readonly clusterName: string;
  /**
   * Returns additional documents for the new cluster, given the folder that it is restored from.
   */
  addedDocuments(source: ObjectStore): Promise<ClusterSeedData["documents"]>;
  /**
   * Accepts snapshots of several clusters, or of a cluster with another name, and lets partitions
   * without a snapshot start empty.
   */
  readonly isForced: boolean;
  /** Passes an image through, and throws `WireFormatError` at the first damage. */
  verifyImage(chunks: AsyncIterable<Uint8Array>, index: number): AsyncIterable<Uint8Array>;
  readonly metrics: SnapshotMetrics;
  readonly clock: Pick<Clock, "nowMs" | "monotonicMs">;
  readonly logger: Logger;
}

export interface RestoredSeed extends ClusterSeedData {
  /** When the newest of the snapshots was taken. */
  readonly newestMs: number;
}

interface FoundPartition {
  readonly partitionId: number;
  readonly choice: SnapshotChooser;
  /**
   * The snapshot to restore. An older snapshot replaces it if its image turns out to be damaged.
   */
  chosen: ChosenSnapshot;
}

/**
 * Finds the newest readable snapshot of each partition, and returns them as the seed of a new
 * cluster.
 *
 * The nodes that read the seed fetch the images. The partitions return to different moments: a
 * message that a sender still has is delivered again, and a message that a receiver has already
 * applied is not undone.
 * @throws ServerError `SNAPSHOT_MISSING`, `SNAPSHOT_MISMATCH`, `SNAPSHOT_DAMAGED`
 */
export async function readSeedFromSnapshots(given: SnapshotRestoreOptions): Promise<RestoredSeed> {
  const store = await findSnapshotsToRestore(given.store, given);
  const options = { ...given, store };
  const { logger } = options;
  const object = await store.get(CLUSTER_FILE_KEY, CLUSTER_FILE_BYTES_MAX);
  if (object === undefined) {
    throw missing(options, CLUSTER_FILE_KEY, "There is nothing to restore from: no cluster.json");
  }
  const cluster = decodeClusterDocuments(object.bytes, CLUSTER_FILE_KEY);
  checkOrigin(options, CLUSTER_FILE_KEY, cluster);
  const partitionCount = cluster.num_partitions;
  if (partitionCount < 1 || partitionCount > PARTITION_COUNT_MAX) {
    throw snapshotDamagedError(CLUSTER_FILE_KEY, `a cluster has no ${partitionCount} partitions`);
  }
  const documents: ClusterSeedData["documents"][number][] = cluster.documents.map(readDocument);
  const partitions: FoundPartition[] = [];
  for (let partitionId = 0; partitionId < partitionCount; partitionId++) {
    const found = await findPartition(options, partitionId, cluster);
    if (found !== undefined) partitions.push(found);
  }
  logger.info("Restoring a cluster from snapshots", {
    location: store.location,
    clusterFingerprint: cluster.cluster_fingerprint,
    partitionCount,
    snapshotCount: partitions.length,
    oldest: partitions.map(({ chosen }) => chosen.entry.created_at).sort()[0],
  });
  documents.push(...(await options.addedDocuments(options.store)));
  return {
    origin: cluster.cluster_fingerprint,
    partitionCount,
    // Build the restore report on demand. Callers read `documents` after the partition images, and
    // only then is it known whether an older snapshot had to replace a damaged one.
    get documents() {
      const report = encodeRestoreReport(store.location, partitions);
      return report === undefined ? documents : [...documents, report];
    },
    partitions: partitions.map((found) => seedOf(found, options)),
    newestMs: Math.max(...partitions.map(({ chosen }) => Date.parse(chosen.entry.created_at))),
  };
}

function seedOf(found: FoundPartition, options: SnapshotRestoreOptions): PartitionSeedData {
  const { partitionId, choice, chosen } = found;
  return {
    partitionId,
    index: chosen.metadata.min_applied_lsn,
    term: chosen.metadata.term,
    chunks: () => readImage(found, options),
    replacement: async (error) => {
      if (!choice.refuse(chosen.entry, error)) return undefined;
      const next = await choice.next();
      if (next === undefined) return undefined;
      found.chosen = next;
      return seedOf(found, options);
    },
  };
}

async function findPartition(
  options: SnapshotRestoreOptions,
  partitionId: number,
  cluster: ClusterDocumentsFile,
): Promise<FoundPartition | undefined> {
  const { store, isForced, logger, clock } = options;
  const key = `${partitionId}/latest.json`;
  const isOfCluster = ({ cluster_fingerprint: fingerprint }: SnapshotMetadata) =>
    fingerprint === cluster.cluster_fingerprint;
  const choice = new SnapshotChooser({
    store,
    partitionId,
    isWanted: (metadata) => isForced || isOfCluster(metadata),
    check: (metadata) => {
      checkOrigin(options, key, metadata);
      if (!isForced && !isOfCluster(metadata)) {
        throw mismatch(key, metadata, "the rest is of another cluster");
      }
      checkKeys(key, metadata, cluster.num_partitions);
    },
    nowMs: () => clock.nowMs(),
    logger,
  });
  const chosen = await choice.next();
  if (chosen !== undefined) return { partitionId, choice, chosen };
  if (!isForced) throw missing(options, key, `Partition ${partitionId} has no snapshot`);
  logger.warn("A partition without a snapshot starts empty", { partition: partitionId });
  return undefined;
}

/**
 * Checks that the snapshot's key range fits the cluster's number of partitions. Even a forced
 * restore refuses a mismatch, since keys would be routed to the wrong partitions.
 */
function checkKeys(key: string, metadata: SnapshotMetadata, partitionCount: number): void {
  const { start, end } = uniformPartitionKeyRange(metadata.partition_id, partitionCount);
  const { key_range: keys } = metadata;
  if (BigInt(keys.start) === start && BigInt(keys.end) === end) return;
  throw mismatch(key, metadata, "its keys are those of another number of partitions");
}

function checkOrigin(
  { clusterName, isForced, isNamed }: SnapshotRestoreOptions,
  key: string,
  origin: { readonly cluster_name: string; readonly cluster_fingerprint: string },
): void {
  if (isForced || isNamed || origin.cluster_name === clusterName) return;
  throw mismatch(
    key,
    origin,
    `this node belongs to "${clusterName}"`,
    "If it is meant, name the place by worker.snapshots.restore-from",
  );
}

function readDocument({ name, contents, sha256 }: ClusterDocumentsFile["documents"][number]) {
  const bytes = Buffer.from(contents, "base64");
  const found = createHash("sha256").update(bytes).digest("hex");
  if (found !== sha256)
    throw snapshotDamagedError(CLUSTER_FILE_KEY, `the checksum of "${name}" is wrong`);
  return { name, contents: new Uint8Array(bytes) };
}

/** Reads the image of the currently chosen snapshot, and verifies its rows. */
async function* readImage(
  { partitionId, chosen: { entry, metadata } }: FoundPartition,
  { store, verifyImage, metrics, clock }: SnapshotRestoreOptions,
): AsyncGenerator<Uint8Array> {
  const startMs = clock.monotonicMs();
  const chunks = readSnapshotImage(store, { partition_id: partitionId, ...entry }, metadata);
  try {
    yield* verifyImage(chunks, metadata.min_applied_lsn);
    metrics.downloadDuration.observe((clock.monotonicMs() - startMs) / 1_000);
  } catch (error) {
    metrics.failedDownloads.add();
    if (!(error instanceof WireFormatError)) throw error;
    throw snapshotDamagedError(`${partitionId}/${entry.path}`, error.message, error);
  }
}

function missing({ store }: SnapshotRestoreOptions, key: string, reason: string): ServerError {
  return new ServerError("SNAPSHOT_MISSING", `${reason} (${store.location})`, {
    details: { key },
  });
}

function mismatch(
  key: string,
  origin: { readonly cluster_name: string; readonly cluster_fingerprint: string },
  reason: string,
  advice = 'Restoring it all the same takes worker.snapshots.restore = "forced"',
): ServerError {
  const { cluster_name: clusterName, cluster_fingerprint: fingerprint } = origin;
  return new ServerError(
    "SNAPSHOT_MISMATCH",
    `"${key}" is of cluster "${clusterName}" (${fingerprint}): ${reason}. ${advice}`,
    { details: { key, clusterName } },
  );
}
