/** All partitions of a cluster without logs or leaders: a test applies each record itself. */

import { type ResizeOptions, resizeSeed } from "#backup/resize/resize-seed";
import type { ClusterSeedData } from "#cluster";
import { type InvocationId, partitionKeyOf } from "#core/model/index";
import type { Command } from "#core/state-machine/index";
import { MemoryEngine } from "#engine";
import { PARTITION_ID, ROOMY, START_MS, TestPartition } from "#fixtures/partition";
import { uniformPartitionOfKey } from "#partitioning";
import { PartitionImage, readImageBlocks, restorePartition } from "#runtime/partition-store/index";

export async function all<T>(rows: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const row of rows) found.push(row);
  return found;
}

export class PlainCluster {
  readonly partitions: readonly TestPartition[];
  documents: ClusterSeedData["documents"];

  constructor(partitions: readonly TestPartition[], documents: ClusterSeedData["documents"] = []) {
    this.partitions = partitions;
    this.documents = documents;
  }

  static empty(partitionCount: number): Promise<PlainCluster> {
    return PlainCluster.from({ origin: "1", partitionCount, documents: [], partitions: [] });
  }

  static async from(seed: ClusterSeedData): Promise<PlainCluster> {
    const partitions: TestPartition[] = [];
    for (let partitionId = 0; partitionId < seed.partitionCount; partitionId++) {
      const engine = new MemoryEngine();
      const image = seed.partitions[partitionId];
      if (image)
        await restorePartition(engine, PARTITION_ID, {
          ...image,
          blocks: readImageBlocks(image.chunks()),
        });
      const isLocal = (id: InvocationId) =>
        uniformPartitionOfKey(partitionKeyOf(id), seed.partitionCount) === partitionId;
      const partition = await TestPartition.open(ROOMY, engine, isLocal);
      partition.epoch = (image?.term ?? 0) + 1;
      partitions.push(partition);
    }
    return new PlainCluster(partitions, seed.documents);
  }

  of(id: InvocationId): TestPartition {
    const partitionId = uniformPartitionOfKey(partitionKeyOf(id), this.partitions.length);
    return this.partitions[partitionId] as TestPartition;
  }

  async applyEverywhere(command: Command): Promise<void> {
    for (const partition of this.partitions) await partition.apply(command);
  }

  /** No record is under way between two calls, so any moment is a consistent cut. */
  async seed(): Promise<ClusterSeedData> {
    for (const partition of this.partitions) await partition.flush();
    const partitions = this.partitions.map(({ engine, store, epoch }, partitionId) => ({
      partitionId,
      index: store.appliedIndex,
      term: epoch,
      async *chunks() {
        const image = await PartitionImage.take(engine, PARTITION_ID);
        yield* image.chunks();
        await image.close();
      },
    }));
    return {
      origin: "1",
      partitionCount: partitions.length,
      documents: this.documents,
      partitions,
    };
  }

  async resized(
    partitionCount: number,
    change: Partial<ResizeOptions> = {},
  ): Promise<PlainCluster> {
    return PlainCluster.from(resizeSeed(await this.seed(), optionsFor(partitionCount, change)));
  }
}

export function optionsFor(partitionCount: number, change: Partial<ResizeOptions>): ResizeOptions {
  const ignore = () => undefined;
  const logger = { error: ignore, warn: ignore, info: ignore, debug: ignore, child: () => logger };
  return {
    partitionCount,
    async openScratch() {
      const engine = new MemoryEngine();
      return { engine, discard: () => engine.close() };
    },
    clock: { nowMs: () => START_MS },
    logger,
    signal: undefined,
    ...change,
  };
}
