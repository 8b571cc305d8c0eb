/**
 * Starts a new cluster from a seed: snapshots of another cluster's partitions, such as a backup.
 */

import { ClusterError } from "#base/cluster-error";
import { type KeyValueEngine, WriteBatch } from "#engine";
import type { ClusterOptions, ClusterSeedData, PartitionSeedData } from "../cluster-options.ts";
import type { DataDirectory } from "../membership/data-directory.ts";
import { machineOf } from "../membership/machines.ts";
import type { NodeRecord } from "../membership/nodes-document.ts";
import { mayHoldReplicas } from "../membership/nodes-document.ts";
import type { Metadata } from "../metadata/metadata.ts";
import { planInitialTable } from "../placement/initial-placement.ts";
import {
  encodePartitionTable,
  PARTITION_TABLE_DOCUMENT,
} from "../placement/partition-table-codec.ts";
import type { Replication } from "../placement/replication.ts";

/**
 * Describes a restore whose partition snapshots are completely and durably written to the engine.
 * If an earlier version prepared the restore, they are instead stored as received Raft snapshots,
 * which the replicas load when they start.
 */
export interface StagedRestore {
  /**
   * Identifies the source of the restored data, such as a backup. Undefined if an earlier version
   * staged that data.
   */
  readonly origin?: string;
  readonly partitionCount: number;
  readonly documents: readonly { readonly name: string; readonly base64: string }[];
  readonly partitions: readonly Pick<PartitionSeedData, "partitionId" | "index" | "term">[];
}

/**
 * Name of the metadata document that identifies the backup or snapshots from which the cluster was
 * restored. A cluster that started empty has none.
 */
const ORIGIN_DOCUMENT = "cluster/seed-origin";
const SEED_NAME = ".cluster-seed";
/**
 * The text of the restore's marker file while snapshots are being written to the engine, whose rows
 * are then not valid yet.
 */
const BEGUN = "begun\n";
const FINISHED = "finished\n";
/**
 * The most fallback snapshots to try if a partition's snapshot cannot be restored. Operators keep
 * fewer snapshots than this.
 */
const REPLACEMENTS_MAX = 300;

/** The data directory and storage engine into which a new cluster's initial data is written. */
export interface RestoreStorage {
  readonly directory: DataDirectory;
  readonly engine: KeyValueEngine;
}

/**
 * Writes the partition snapshots that a new cluster is restored from into this node's engine. A
 * node that belongs to a cluster resumes its unfinished restore, even if that is no longer
 * configured. A node without a cluster follows only its current configuration.
 * @param findOrigins returns the sources from which other nodes' clusters were restored. Nothing is
 *   written if one of them is the configured source, or if there are any and the configured source
 *   cannot be found.
 */
export async function stageRestore(
  options: ClusterOptions,
  storage: RestoreStorage,
  findOrigins: () => Promise<readonly string[]>,
): Promise<StagedRestore | undefined> {
  const known = storage.directory.readText(SEED_NAME) ?? FINISHED;
  if (storage.directory.identity.nodeId !== 0) {
    if (known !== FINISHED) return JSON.parse(known) as StagedRestore;
    if (options.seed !== undefined) {
      options.logger.info("Nothing is restored: this node belongs to a cluster already");
    }
    return undefined;
  }
  if (hasPendingRestore(storage.directory)) await discardStagedRestore(storage);
  const source = options.seed;
  if (source === undefined) return undefined;
  const seed = await source.find().catch(async (error: unknown) => {
    // If a restored cluster already exists, join it even if the backup cannot be found. The restore
    // settings stay configured after a restore, while the backups in the object store change.
    if ((await findOrigins()).length === 0) throw error;
    options.logger.warn("Nothing is restored: this node joins the restored cluster", { error });
    return undefined;
  });
  if (seed === undefined) return undefined;
  const isSame = (origin: string) => origin === seed.origin || origin === seed.formerOrigin;
  if ((await findOrigins()).some(isSame)) return undefined;
  const { partitionCount } = seed;
  return stageImages(seed, storage.directory, (partition) => {
    const chunks = () => untilAborted(partition.chunks(), options);
    return source.write(storage.engine, { ...partition, chunks }, partitionCount);
  });
}

/** True if the engine has snapshots for a restore, from which no cluster has been created. */
export function hasPendingRestore(directory: DataDirectory): boolean {
  return (
    directory.identity.nodeId === 0 && (directory.readText(SEED_NAME) ?? FINISHED) !== FINISHED
  );
}

/** @throws ClusterError `CLUSTER_CLOSED` if the start has been aborted */
export function throwIfStartAborted({ signal }: Pick<ClusterOptions, "signal">): void {
  if (signal?.aborted !== true) return;
  throw new ClusterError("CLUSTER_CLOSED", "The node was stopped before it had a cluster");
}

async function* untilAborted(chunks: AsyncIterable<Uint8Array>, options: ClusterOptions) {
  for await (const chunk of chunks) {
    throwIfStartAborted(options);
    yield chunk;
  }
}

/**
 * Discards the data that was staged for a restore, by deleting all of the application's keys. Only
 * for a node that belongs to no cluster yet.
 */
export async function discardStagedRestore({ directory, engine }: RestoreStorage): Promise<void> {
  const batch = new WriteBatch();
  batch.deleteRange(Uint8Array.of(0), Uint8Array.of(0xff));
  await engine.write(batch);
  await engine.flush();
  // Free the disk space now: if the node joins a cluster instead of restoring, its replicas need
  // it.
  await engine.compact?.();
  markRestoreFinished(directory);
}

/**
 * Returns the id of the backup or snapshots from which the cluster was restored, if any, from this
 * node's copy of the metadata.
 */
export async function readRestoreOrigin(metadata: Metadata): Promise<string | undefined> {
  const document = await metadata.get(ORIGIN_DOCUMENT);
  return document && new TextDecoder().decode(document.contents);
}

async function stageImages(
  seed: ClusterSeedData,
  directory: DataDirectory,
  write: (partition: PartitionSeedData) => Promise<void>,
): Promise<StagedRestore> {
  directory.writeText(SEED_NAME, BEGUN);
  const partitions: PartitionSeedData[] = [];
  for (const partition of seed.partitions) partitions.push(await stageImage(partition, write));
  const staged: StagedRestore = {
    origin: seed.origin,
    partitionCount: seed.partitionCount,
    documents: seed.documents.map(({ name, contents }) => ({
      name,
      base64: Buffer.from(contents).toString("base64"),
    })),
    partitions: partitions.map(({ partitionId, index, term }) => ({
      partitionId,
      index,
      term,
    })),
  };
  directory.writeText(SEED_NAME, JSON.stringify(staged));
  return staged;
}

/**
 * Writes a partition's snapshot into the engine, trying fallback snapshots if that fails. Returns
 * the snapshot that was written.
 */
async function stageImage(
  wanted: PartitionSeedData,
  write: (partition: PartitionSeedData) => Promise<void>,
): Promise<PartitionSeedData> {
  let partition = wanted;
  for (let tries = 0; ; tries++) {
    try {
      await write(partition);
      return partition;
    } catch (error) {
      const next = tries < REPLACEMENTS_MAX ? await partition.replacement?.(error) : undefined;
      if (next === undefined) throw error;
      partition = next;
    }
  }
}

/**
 * Marks the restore as finished. Call it once every partition's log starts after its restored
 * snapshot.
 */
export function markRestoreFinished(directory: DataDirectory): void {
  directory.writeText(SEED_NAME, FINISHED);
}

/**
 * Writes the metadata of a restored cluster: the application's documents, and a partition table
 * that places all partitions on the founding node, since only it has their data. Further replicas
 * are added when nodes join.
 */
export async function writeRestoredMetadata(
  seed: StagedRestore,
  metadata: Metadata,
  { founder, replication }: { readonly founder: NodeRecord; readonly replication: Replication },
): Promise<void> {
  if (seed.origin !== undefined) {
    await metadata.put(ORIGIN_DOCUMENT, new TextEncoder().encode(seed.origin), 0);
  }
  for (const { name, base64 } of seed.documents) {
    await metadata.put(name, Buffer.from(base64, "base64"), 0);
  }
  if (!mayHoldReplicas(founder)) {
    const { nodeId } = founder;
    throw new ClusterError("INVALID_REQUEST", `Node ${nodeId} has not the roles for partitions`);
  }
  const { nodeId, location } = founder;
  const failureDomain = { zone: location, machine: machineOf(founder) };
  const node = { nodeId, ...failureDomain, isEligible: true, isAlive: true, isGone: false };
  const { partitionCount } = seed;
  const table = planInitialTable({ partitionCount, nodes: [node], replication });
  await metadata.put(PARTITION_TABLE_DOCUMENT, encodePartitionTable(table), 0);
}
