/** Starts a new cluster from images of another cluster's partitions. */

import { ClusterError } from "#base/cluster-error";
import { type KeyValueEngine, WriteBatch } from "#engine";
import type { ClusterOptions, ClusterSeed, PartitionSeed } from "../cluster-options.ts";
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
 * A seed whose images are completely and durably in the engine. Earlier versions instead staged the
 * images among the received snapshots, where a replica finds them when it starts.
 */
export interface StagedSeed {
  /** Undefined if an earlier version staged the seed. */
  readonly origin?: string;
  readonly partitionCount: number;
  readonly documents: readonly { readonly name: string; readonly base64: string }[];
  readonly partitions: readonly Pick<PartitionSeed, "partitionId" | "index" | "term">[];
}

/**
 * Name of the document that records the origin of the cluster's seed. A cluster that started empty
 * has none.
 */
const ORIGIN_DOCUMENT = "cluster/seed-origin";
const SEED_NAME = ".cluster-seed";
/** Marks that staging has begun: the engine may hold rows of images, which are not valid yet. */
const BEGUN = "begun\n";
const FINISHED = "finished\n";
/** The most replacement images to try for one partition. It is more than operators keep. */
const REPLACEMENTS_MAX = 300;

/** The data directory and engine in which a seed is staged. */
export interface SeedStorage {
  readonly directory: DataDirectory;
  readonly engine: KeyValueEngine;
}

/**
 * Stages the seed: writes the images that a cluster created on this node starts with into the
 * engine. Once the node belongs to a cluster, an unfinished seed is resumed, whether or not it is
 * still configured. Before that, only the current configuration counts.
 * @param findOrigins returns the seed origins of other nodes' clusters. Nothing is staged if one of
 *   them matches this seed, or if such a cluster exists and the seed can no longer be found.
 */
export async function stageSeed(
  options: ClusterOptions,
  storage: SeedStorage,
  findOrigins: () => Promise<readonly string[]>,
): Promise<StagedSeed | undefined> {
  const known = storage.directory.readText(SEED_NAME) ?? FINISHED;
  if (storage.directory.identity.nodeId !== 0) {
    if (known !== FINISHED) return JSON.parse(known) as StagedSeed;
    if (options.seed !== undefined) {
      options.logger.info("Nothing is restored: this node belongs to a cluster already");
    }
    return undefined;
  }
  if (hasAbandonedSeed(storage.directory)) await discardSeed(storage);
  const source = options.seed;
  if (source === undefined) return undefined;
  const seed = await source.find().catch(async (error: unknown) => {
    // Restore settings stay configured after the restore, and by now the store may hold more
    // backups, or none.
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

/** True if the engine has nothing but the images of an earlier start that created no cluster. */
export function hasAbandonedSeed(directory: DataDirectory): boolean {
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
 * Removes a staged seed by deleting all of the product's keys. Only for a node that belongs to no
 * cluster yet.
 */
export async function discardSeed({ directory, engine }: SeedStorage): Promise<void> {
  const batch = new WriteBatch();
  batch.deleteRange(Uint8Array.of(0), Uint8Array.of(0xff));
  await engine.write(batch);
  await engine.flush();
  // If the node joins a cluster instead, it needs the disk space for its replicas.
  await engine.compact?.();
  finishSeed(directory);
}

/** Returns the origin of the cluster's seed, according to this node's copy of the metadata. */
export async function seedOriginOf(metadata: Metadata): Promise<string | undefined> {
  const document = await metadata.get(ORIGIN_DOCUMENT);
  return document && new TextDecoder().decode(document.contents);
}

async function stageImages(
  seed: ClusterSeed,
  directory: DataDirectory,
  write: (partition: PartitionSeed) => Promise<void>,
): Promise<StagedSeed> {
  directory.writeText(SEED_NAME, BEGUN);
  const partitions: PartitionSeed[] = [];
  for (const partition of seed.partitions) partitions.push(await stageImage(partition, write));
  const staged: StagedSeed = {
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
 * Writes a partition's image, or a replacement if that fails. Returns the image that was written.
 */
async function stageImage(
  wanted: PartitionSeed,
  write: (partition: PartitionSeed) => Promise<void>,
): Promise<PartitionSeed> {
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

/** Marks the seed as finished, once the logs of all partitions begin after their images. */
export function finishSeed(directory: DataDirectory): void {
  directory.writeText(SEED_NAME, FINISHED);
}

/**
 * Writes the product's documents, and a partition table that places everything on the founder,
 * since no other node has the images. Further replicas are added when nodes join.
 */
export async function writeSeedMetadata(
  seed: StagedSeed,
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
