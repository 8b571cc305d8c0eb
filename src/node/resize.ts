/** Connects the restore into another number of partitions to the disk of a node. */
import { join } from "node:path";
import type { ClusterSeed } from "#cluster";
import { MemoryEngine } from "#engine";
import { resizeSeed, type Scratch } from "../resize/resize-seed.ts";
import { scratchFolderOf } from "./join-cluster.ts";
import type { NodeSnapshotsOptions } from "./snapshots.ts";

export function resized(
  seed: ClusterSeed,
  partitionCount: number,
  options: NodeSnapshotsOptions,
): ClusterSeed {
  const { clock, logger, signal } = options;
  const openScratch = (name: string) => open(name, options);
  return resizeSeed(seed, { partitionCount, openScratch, clock, logger, signal });
}

async function open(name: string, options: NodeSnapshotsOptions): Promise<Scratch> {
  const { configuration, world, logger } = options;
  const { scratch } = world;
  const folder = join(scratchFolderOf(configuration), name);
  const onFull = (isFull: boolean): void => {
    if (isFull) logger.error("The restore waits for space on its disk", { folder });
  };
  const engine = (await scratch?.openEngine(folder, { onFull })) ?? new MemoryEngine();
  return {
    engine,
    async discard() {
      await engine.close();
      scratch?.remove(folder);
    },
  };
}
