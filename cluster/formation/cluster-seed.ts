/** Starting a new cluster from images of the partitions of another one. */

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
 * A seed whose images are completely and durably in the engine. Earlier builds have left them among
 * the received snapshots, where a replica finds them when it starts.
 */
export interface StagedSeed {
  /** Undefined if an earlier build has staged it. */
  readonly origin?: string;
  readonly partitionCount: number;
  readonly documents: readonly { readonly name: string; readonly base64: string }[];
  readonly partitions: readonly Pick<PartitionSeed, "partitionId" | "index" | "term">[];
}

/** Document that says what the cluster has started from; there is none if it was nothing. */
const ORIGIN_DOCUMENT = "cluster/seed-origin";
const SEED_NAME = ".cluster-seed";
/** The engine may have rows of images, which count for nothing yet. */
const BEGUN = "begun\n";
const FINISHED = "finished\n";
/** Images of a partition that are tried one after the other: more than operators keep. */
const REPLACEMENTS_MAX = 300;

/** Where a seed is staged. */
export interface SeedPlace {
  readonly directory: DataDirectory;
  readonly engine: KeyValueEngine;
}

/**
 * Gets ready what the cluster that is created here starts with. Once this node has a cluster, that
 * is gone on with, whether or not it is asked for again; before, what is asked for now counts.
 *
 * @param findOrigins tells what the clusters of other nodes have started from. Nothing is staged if
 *        that is the seed, or if there is such a cluster and the seed cannot be found any more.
 */
export async function stageSeed(
  options: ClusterOptions,
  place: SeedPlace,
  findOrigins: () => Promise<readonly string[]>,
): Promise<StagedSeed | undefined> {
  const known = place.directory.readText(SEED_NAME) ?? FINISHED;
  if (place.directory.identity.nodeId !== 0) {
    if (known !== FINISHED) return JSON.parse(known) as StagedSeed;
    if (options.seed !== undefined) {
      options.logger.info("Nothing is restored: this node belongs to a cluster already");
    }
    return undefined;
  }
  if (hasAbandonedSeed(place.directory)) await discardSeed(place);
  const source = options.seed;
  if (source === undefined) return undefined;
  const seed = await source.find().catch(async (error: unknown) => {
    // Settings outlive their restore: the place has more backups by now, or none.
    if ((await findOrigins()).length === 0) throw error;
    options.logger.warn("Nothing is restored: this node joins the restored cluster", { error });
    return undefined;
  });
  if (seed === undefined) return undefined;
  const isSame = (origin: string) => origin === seed.origin || origin === seed.formerOrigin;
  if ((await findOrigins()).some(isSame)) return undefined;
  const { partitionCount } = seed;
  return stageImages(seed, place.directory, (partition) => {
    const chunks = () => whileWanted(partition.chunks(), options);
    return source.write(place.engine, { ...partition, chunks }, partitionCount);
  });
}

/** True if the engine has nothing but the images of an earlier start that created no cluster. */
export function hasAbandonedSeed(directory: DataDirectory): boolean {
  return (
    directory.identity.nodeId === 0 && (directory.readText(SEED_NAME) ?? FINISHED) !== FINISHED
  );
}

/** @throws ClusterError `CLUSTER_CLOSED` if the node has been told to stop */
export function assertWanted({ signal }: Pick<ClusterOptions, "signal">): void {
  if (signal?.aborted !== true) return;
  throw new ClusterError("CLUSTER_CLOSED", "The node was stopped before it had a cluster");
}

async function* whileWanted(chunks: AsyncIterable<Uint8Array>, options: ClusterOptions) {
  for await (const chunk of chunks) {
    assertWanted(options);
    yield chunk;
  }
}

/** Removes what was staged, on a node that belongs to no cluster yet: all keys of the product. */
export async function discardSeed({ directory, engine }: SeedPlace): Promise<void> {
  const batch = new WriteBatch();
  batch.deleteRange(Uint8Array.of(0), Uint8Array.of(0xff));
  await engine.write(batch);
  await engine.flush();
  // A node that joins instead needs the space for its copies.
  await engine.compact?.();
  finishSeed(directory);
}

/** What the cluster has started from, as far as this node knows. */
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

/** Writes an image: the one that was asked for, or what has replaced it meanwhile. */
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

/** Forgets the seed: the logs of all partitions begin behind their images now. */
export function finishSeed(directory: DataDirectory): void {
  directory.writeText(SEED_NAME, FINISHED);
}

/**
 * Writes the product's documents, and a table that places everything on the founder: no other node
 * has the images. Further copies are made when there are nodes for them.
 */
export async function plantSeed(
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
  const place = { zone: location, machine: machineOf(founder) };
  const node = { nodeId, ...place, isEligible: true, isAlive: true, isGone: false };
  const { partitionCount } = seed;
  const table = planInitialTable({ partitionCount, nodes: [node], replication });
  await metadata.put(PARTITION_TABLE_DOCUMENT, encodePartitionTable(table), 0);
}
