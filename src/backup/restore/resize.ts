/**
 * Wraps a seed so that it is restored into another number of partitions, using temporary engines on
 * the node's disk.
 */
import { join } from "node:path";
import { resizeSeed, type ScratchEngine } from "#backup/resize/resize-seed";
import type { NodeSnapshotsOptions } from "#backup/snapshots/node-snapshots";
import type { ClusterSeedData } from "#cluster";
import { MemoryEngine } from "#engine";
import { scratchFolderOf } from "./scratch-folder.ts";

export function repartitionClusterSeed(
  seed: ClusterSeedData,
  partitionCount: number,
  options: NodeSnapshotsOptions,
): ClusterSeedData {
  const { configuration, world, clock, logger, signal } = options;
  const { scratch } = world;
  const root = scratchFolderOf(configuration);
  const onFull = (isFull: boolean): void => {
    if (isFull) logger.error("The restore waits for space on its disk", { folder: root });
  };
  let openCount = 0;
  const openScratch = async (name: string): Promise<ScratchEngine> => {
    const folder = join(root, name);
    // Turn off the separate storage of large values. It gains nothing here, since this temporary
    // store writes each row once and reads it once.
    const settings = { onFull, separatesLargeValues: false, mayCompress: () => true };
    const engine = (await scratch?.openEngine(folder, settings)) ?? new MemoryEngine();
    openCount++;
    const discard = async (): Promise<void> => {
      await engine.close();
      scratch?.remove(--openCount === 0 ? root : folder);
    };
    return { engine, discard };
  };
  return resizeSeed(seed, { partitionCount, openScratch, clock, logger, signal });
}
