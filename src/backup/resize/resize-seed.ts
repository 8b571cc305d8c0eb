/** Turns the partitions of one consistent cut into another number of partitions. */

import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { ClusterSeedData } from "#cluster";
import { changeSinkNames, FEED_DOCUMENT_FORMAT } from "#connectors/change-feed/settings";
import type { LogRecordPosition } from "#core/state-machine/index";
import type { KeyValueEngine } from "#engine";
import { restoreImage } from "#runtime/partition/backup/restore-image";
import { PartitionImage } from "#runtime/partition-store/index";
import { tablePrefixes } from "#runtime/partition-store/keys";
import {
  MetadataRows,
  type PartitionMetadata,
} from "#runtime/partition-store/metadata/partition-metadata";
import { drainOutboxes } from "./deliver-messages.ts";
import { mergeObjectExpiryCatalogue } from "./merge-catalogue.ts";
import {
  type FeedDestinations,
  mergeFeedChanges,
  readOldChangeFeed,
  stageFeedChanges,
} from "./merge-changes.ts";
import { mergePartitionMetadata } from "./merge-metadata.ts";
import { mergeSubscriptionOffsets } from "./merge-producers.ts";
import { RowMover } from "./move-rows.ts";
import { applyOptionsForPartition, RowTransfer } from "./transfer.ts";

/** A temporary storage engine that holds the partitions during a resize. */
export interface ScratchEngine {
  readonly engine: KeyValueEngine;
  /** Closes the engine, and removes its files. */
  discard(): Promise<void>;
}

export interface ResizeOptions {
  readonly partitionCount: number;
  openScratch(name: string): Promise<ScratchEngine>;
  readonly clock: Pick<Clock, "nowMs">;
  readonly logger: Logger;
  readonly signal: AbortSignal | undefined;
}

/**
 * Wraps the initial data of a restored cluster (the seed) so that it has the new number of
 * partitions. The resize runs only when the first partition image is read, since the node may find
 * that the cluster already exists. Read the images in sequence. The temporary files are removed
 * after the last image, or on failure.
 */
export function resizeSeed(seed: ClusterSeedData, options: ResizeOptions): ClusterSeedData {
  const { partitionCount } = options;
  // Start the new logs above all old indexes and terms, since stored rows still refer to positions
  // in the old logs.
  const index = seed.partitions.reduce((highest, each) => Math.max(highest, each.index), 0) + 1;
  const term = seed.partitions.reduce((highest, each) => Math.max(highest, each.term), 1);
  let resized: Promise<ScratchEngine> | undefined;
  let unread = partitionCount;

  async function* chunks(partitionId: number): AsyncIterable<Uint8Array> {
    resized ??= resize(seed, { logIndex: index, epoch: term }, options);
    const { engine, discard } = await resized;
    let isLast = true;
    let image: PartitionImage | undefined;
    try {
      image = await PartitionImage.take(engine, partitionId);
      yield* image.chunks();
      isLast = --unread === 0;
      options.logger.info("Wrote a new partition", { partition: partitionId, partitionCount });
    } finally {
      await image?.close();
      if (isLast) await discard();
    }
  }

  return {
    origin: seed.origin,
    formerOrigin: seed.formerOrigin,
    partitionCount,
    get documents() {
      return seed.documents;
    },
    partitions: Array.from({ length: partitionCount }, (_, partitionId) => {
      return { partitionId, index, term, chunks: () => chunks(partitionId) };
    }),
  };
}

/** Resolves with an engine that has the new partitions. */
async function resize(
  seed: ClusterSeedData,
  position: LogRecordPosition,
  options: ResizeOptions,
): Promise<ScratchEngine> {
  const { openScratch, partitionCount, clock, logger, signal } = options;
  const old = await openScratch("old");
  const from = { engine: old.engine, partitionCount: seed.partitionCount };
  let resized: ScratchEngine | undefined;
  try {
    for (const partition of seed.partitions) {
      signal?.throwIfAborted();
      const image = { index: partition.index, chunks: partition.chunks() };
      await restoreImage(applyOptionsForPartition(from, partition.partitionId), image);
    }
    const counts = { from: from.partitionCount, to: partitionCount };
    logger.info("Changing the number of partitions", counts);
    await drainOutboxes(from, { position, timeMs: clock.nowMs(), signal });
    resized = await openScratch("new");
    const transfer = new RowTransfer(from, { engine: resized.engine, partitionCount }, signal);
    await transferAll(transfer, position.logIndex, await destinationsOf(seed), logger);
    return resized;
  } catch (error) {
    await resized?.discard();
    throw error;
  } finally {
    await old.discard();
  }
}

async function transferAll(
  transfer: RowTransfer,
  appliedIndex: number,
  destinations: FeedDestinations,
  logger: Logger,
): Promise<void> {
  const { from, to } = transfer;
  const feed = await readOldChangeFeed(from, destinations, logger);
  const metadata: PartitionMetadata[] = [];
  for (let source = 0; source < from.partitionCount; source++) {
    metadata.push(await new MetadataRows(tablePrefixes(source)).read(from.engine, source));
  }
  const mover = new RowMover(transfer, Math.max(...metadata.map(({ sequence }) => sequence)));
  for (let source = 0; source < from.partitionCount; source++) {
    await mover.moveAll(source);
    if (feed !== undefined) await stageFeedChanges(transfer, source, feed);
    await transfer.write();
    logger.info("Moved the rows of a partition", { done: source + 1, of: from.partitionCount });
  }
  for (let target = 0; target < to.partitionCount; target++) {
    await mergeSubscriptionOffsets(transfer, target);
    await mergeObjectExpiryCatalogue(transfer, target);
    if (feed !== undefined) await mergeFeedChanges(transfer, target, feed);
    const sources = transfer
      .sourcesOf(target)
      .map((source) => metadata[source] as PartitionMetadata);
    const merged = mergePartitionMetadata(sources, { appliedIndex, sequence: mover.sequence });
    await transfer.write((batch) =>
      new MetadataRows(tablePrefixes(target)).write(batch, merged, true),
    );
  }
}

async function destinationsOf({ documents }: ClusterSeedData): Promise<FeedDestinations> {
  const document = documents.find(({ name }) => name === FEED_DOCUMENT_FORMAT.name);
  const settings = document && (await FEED_DOCUMENT_FORMAT.decode(document.contents))?.settings;
  return settings === undefined
    ? { kafka: undefined, export: undefined }
    : changeSinkNames(settings);
}
