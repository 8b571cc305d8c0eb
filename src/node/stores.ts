/** The object stores of a node. They open before it joins a cluster, which may start from them. */
import type { NodeBackups } from "#backup/backups/node-backups";
import { requireNoUnfinishedImport } from "#backup/restore/pause";
import type { NodeRestore } from "#backup/restore/restore";
import type { NodeSnapshots } from "#backup/snapshots/node-snapshots";
import type { NodeOptions } from "./options.ts";

/** The object stores of a node. Each is absent unless it is configured. */
export interface NodeObjectStores {
  snapshots?: NodeSnapshots;
  backups?: NodeBackups;
  restore?: NodeRestore;
}

/** Opens the configured stores, and loads the code only for those. */
export async function openObjectStores(
  options: NodeOptions,
  isPaused: () => boolean,
): Promise<NodeObjectStores> {
  const { configuration, environment = {}, world, logger } = options;
  const { snapshots, backup } = configuration;
  const { clock, scheduler, random } = world;
  const optionsOf = (component: string) => ({
    ...options,
    environment,
    clock,
    scheduler,
    random,
    logger: logger.child({ component }),
    isPaused,
    requireRestorable: requireNoUnfinishedImport,
    busyShare: () => world.cluster.busyShare?.() ?? 0,
  });
  const stores: NodeObjectStores = {};
  if (snapshots.destination !== undefined) {
    const { NodeSnapshots } = await import("#backup/snapshots/node-snapshots");
    stores.snapshots = new NodeSnapshots(optionsOf("snapshots"), snapshots.destination);
  }
  if (backup.destination !== undefined) {
    const { NodeBackups } = await import("#backup/backups/node-backups");
    stores.backups = new NodeBackups(optionsOf("backups"), backup.destination);
  }
  if (snapshots.restore !== "off") {
    const { NodeRestore } = await import("#backup/restore/restore");
    stores.restore = new NodeRestore(optionsOf("snapshots"));
  }
  return stores;
}

/**
 * Returns the index up to which a partition may compact its log. Snapshots or backups still need
 * the entries after it. Returns undefined if neither restricts compaction.
 */
export function archivedLogIndex({ snapshots, backups }: NodeObjectStores, partitionId: number) {
  const indexes = [snapshots, backups].map((each) => each?.archivedIndex(partitionId));
  const known = indexes.filter((index) => index !== undefined);
  return known.length === 0 ? undefined : Math.min(...known);
}
