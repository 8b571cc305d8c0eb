/** Reads the list of a folder's backups, with the damage that may hide a backup from that list. */

import { hasCode } from "#core/errors/index";
import type { ObjectStore } from "#platform/object-store/object-store";
import {
  type BackupCatalog,
  type BackupOrigin,
  CATALOG_KEY,
  type CatalogEntry,
  isoTime,
  MANIFESTS_FOLDER,
  manifestKey,
  manifestSchema,
  PARTS_FOLDER,
  readBackupFile,
} from "./backup-format.ts";
import { readCatalog } from "./catalog.ts";

/** A catalog or manifest that cannot be used. */
export interface BackupDamage {
  readonly key: string;
  readonly text: string;
  /** The time of the backup that cannot be restored. Undefined for the catalog. */
  readonly timeMs?: number;
  /** The name of that backup, if the catalog still has it. */
  readonly name?: string | undefined;
}

/** The folder of one cluster. */
export interface BackupFolder {
  readonly store: ObjectStore;
  readonly catalog: BackupOrigin & Pick<BackupCatalog, "backups">;
  readonly damage: readonly BackupDamage[];
}

/**
 * Reads a folder's catalog, and checks the manifests of its newest backups.
 *
 * @param origin names the cluster if no file of the folder can
 * @returns undefined if the folder has no trace of a backup
 */
export async function inspectBackupFolder(
  store: ObjectStore,
  origin: BackupOrigin,
): Promise<BackupFolder | undefined> {
  const { catalog, version, problem } = await readCatalog(store);
  const { backups = [], removing = [], running } = catalog ?? {};
  const known = new Set([...backups.map(({ id }) => id), ...removing, running?.id]);
  const lastId = backups.at(-1)?.id ?? 0;
  const manifests = await listIds(store, `${MANIFESTS_FOLDER}/`);
  // A cluster replaces a damaged catalog by the rebuilt one, so an intact catalog may lack a
  // damaged backup too. That matters until there is a newer backup.
  const suspects = new Set(
    manifests.filter((id) => !known.has(id) && (problem !== undefined || id > lastId)),
  );
  if (problem !== undefined) {
    // Without the catalog, its parts are the only trace of a backup that has lost its manifest.
    for (const folder of await store.listFolders(PARTS_FOLDER)) {
      const ids = await listIds(store, `${PARTS_FOLDER}/${folder}/`).catch((error: unknown) => {
        // Too many parts for one listing must not stop a restore. The list is marked as incomplete.
        if (hasCode(error, "OBJECT_STORE_REFUSED")) return [];
        throw error;
      });
      for (const id of ids.filter((each) => each > lastId)) suspects.add(id);
    }
  }
  if (catalog === undefined && version === undefined && suspects.size === 0) return undefined;
  const damage: BackupDamage[] = [];
  if (problem !== undefined) {
    const text = `${problem}. The list is rebuilt from the manifests, and may lack backups`;
    damage.push({ key: CATALOG_KEY, text });
  }
  for (const entry of backups.toReversed()) {
    const found = await checkManifest(store, entry);
    if (found === undefined) break;
    damage.push(found);
  }
  for (const id of suspects) {
    const found = await checkManifest(store, { id });
    if (found !== undefined) damage.push(found);
  }
  return { store, catalog: catalog ?? { ...origin, backups }, damage };
}

/** Returns the backup ids with which the names of the objects in a folder begin. */
async function listIds(store: ObjectStore, folder: string): Promise<number[]> {
  const objects = await store.list(folder);
  return objects.flatMap(({ key }) => {
    const digits = /^(\d{1,15})(?:\.json$|-)/.exec(key.slice(folder.length))?.[1];
    return digits === undefined ? [] : Number(digits);
  });
}

async function checkManifest(
  store: ObjectStore,
  { id, summary }: Pick<CatalogEntry, "id"> & Partial<CatalogEntry>,
): Promise<BackupDamage | undefined> {
  const key = manifestKey(id);
  try {
    await readBackupFile(store, key, manifestSchema);
    return undefined;
  } catch (error) {
    // A restore that chooses such a backup reports it.
    if (hasCode(error, "BACKUP_TOO_NEW")) return undefined;
    if (!hasCode(error, "BACKUP_DAMAGED")) throw error;
    // The id of a backup is the time at which it began.
    const timeMs = summary === undefined ? id : Date.parse(summary.time);
    const backup = `The backup ${summary ? `"${summary.name}" ` : ""}of ${isoTime(timeMs)}`;
    return { key, timeMs, name: summary?.name, text: `${backup} is damaged: ${error.message}` };
  }
}
