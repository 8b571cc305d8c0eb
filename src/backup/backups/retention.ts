/** Decides which backups expire, and removes their objects. */

import { forEachLimited } from "#async/for-each-limited";
import type { ObjectStore } from "#platform/object-store/object-store";
import {
  type BackupCatalog,
  type CatalogEntry,
  LOG_FOLDER,
  manifestKey,
  manifestSchema,
  PARTS_FOLDER,
  partsPrefix,
  readBackupFile,
  segmentNumberOfKey,
} from "./backup-format.ts";
import type { BackupSettings } from "./backup-host.ts";
import { findManifest } from "./catalog.ts";
import { listArchiveChains } from "./log-chain.ts";
import { manifestPartsOf } from "./make-backup.ts";
import { partObjectKeys } from "./parts.ts";

/** The most backups that a catalog keeps, whatever their age. */
const BACKUPS_MAX = 10_000;
const DELETES_AT_ONCE = 8;

/** Returns the backups that need not be kept. `backups` must be sorted oldest first. */
export function findExpiredBackups(
  backups: readonly CatalogEntry[],
  { keptCount, keptMs, archiveIntervalMs }: BackupSettings,
  nowMs: number,
): readonly CatalogEntry[] {
  const isOld = ({ summary }: CatalogEntry) => Date.parse(summary.time) <= nowMs - (keptMs ?? 0);
  // Keep the newest backup from before the retention period, since a restore to the start of that
  // period needs it. With log archiving, prefer the newest such backup from which the archive
  // continues.
  const isBase = (entry: CatalogEntry) => isOld(entry) && entry.log !== undefined;
  const begins = archiveIntervalMs !== undefined && backups.some(isBase) ? isBase : isOld;
  const byAge = keptMs === undefined ? backups.length : backups.findLastIndex(begins);
  // Backups that repair the archive do not count toward the number that the user wants to keep.
  const oldestKept = backups.filter(({ isRepair }) => !isRepair).at(-keptCount);
  const count = Math.min(oldestKept === undefined ? 0 : backups.indexOf(oldestKept), byAge);
  return backups.slice(0, Math.max(0, count, backups.length - BACKUPS_MAX));
}

export function withBackupsMarkedForRemoval(
  catalog: BackupCatalog,
  gone: readonly CatalogEntry[],
): BackupCatalog {
  const ids = new Set(gone.map(({ id }) => id));
  return {
    ...catalog,
    backups: catalog.backups.filter(({ id }) => !ids.has(id)),
    removing: [...new Set([...catalog.removing, ...ids])],
  };
}

export function withoutRunningBackup({ running, ...catalog }: BackupCatalog): BackupCatalog {
  return running ? { ...catalog, removing: [...catalog.removing, running.id] } : catalog;
}

/**
 * Removes the objects of a backup that is no longer in the catalog.
 *
 * A backup reuses parts only from its predecessor. So a part can be deleted unless the previous or
 * the next backup in the catalog uses it.
 */
export async function removeBackup(
  store: ObjectStore,
  { backups }: BackupCatalog,
  id: number,
): Promise<void> {
  const manifest = await findManifest(store, manifestKey(id));
  const keys = new Set(manifest && partObjectKeys(manifestPartsOf(manifest)));
  // A failed backup has no manifest, so find its parts by listing.
  for (const folder of manifest === undefined ? await store.listFolders(PARTS_FOLDER) : []) {
    for (const { key } of await store.list(partsPrefix(folder, id))) keys.add(key);
  }
  const neighbours = [backups.findLast((it) => it.id < id), backups.find((it) => it.id > id)];
  for (const entry of keys.size === 0 ? [] : neighbours) {
    const other = entry && (await readBackupFile(store, manifestKey(entry.id), manifestSchema));
    for (const key of other === undefined ? [] : partObjectKeys(manifestPartsOf(other)))
      keys.delete(key);
  }
  await deleteObjects(store, keys);
  await store.delete(manifestKey(id));
}

/**
 * Removes the archived log that no backup needs.
 * @param isGrowing true if the newest chain is still being written, and so must keep its end
 */
export async function pruneLogArchive(
  store: ObjectStore,
  { backups }: BackupCatalog,
  isGrowing: boolean,
): Promise<void> {
  const chains = await listArchiveChains(store);
  for (const chain of chains) {
    const first = backups.find(({ log }) => log?.chain === chain)?.log?.segment;
    // Keep the newest chain of segments even if no backup refers to it, since its first backup may
    // still be running.
    if (first === undefined && isGrowing && chain === chains.at(-1)) continue;
    const keptFrom = first === undefined ? Number.POSITIVE_INFINITY : first - 1;
    for (const folder of await store.listFolders(`${LOG_FOLDER}/${chain}`)) {
      if (Number(folder) >= keptFrom) continue;
      const objects = await store.list(`${LOG_FOLDER}/${chain}/${folder}/`);
      const keys = objects
        .map(({ key }) => key)
        .filter((key) => segmentNumberOfKey(key) < keptFrom);
      await deleteObjects(store, keys);
    }
  }
}

export async function deleteObjects(store: ObjectStore, keys: Iterable<string>): Promise<void> {
  await forEachLimited(keys, DELETES_AT_ONCE, (key) => store.delete(key));
}
