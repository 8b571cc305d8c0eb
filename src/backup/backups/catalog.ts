/** The catalog lists the backups of a cluster. A backup is valid once the catalog has it. */

import { Semaphore } from "#async/semaphore";
import { sleep } from "#async/sleep";
import type { Scheduler } from "#base/clock";
import { hasCode } from "#core/errors/index";
import type { ObjectStore } from "#platform/object-store/object-store";
import {
  type BackupCatalog,
  type BackupManifest,
  type BackupOrigin,
  backupDamagedError,
  CATALOG_KEY,
  catalogSchema,
  decodeBackupFile,
  encodeBackupFile,
  getBackupObject,
  MANIFESTS_FOLDER,
  manifestSchema,
  readBackupFile,
} from "./backup-format.ts";

const EDIT_TRIES_MAX = 5;
const EDIT_PAUSE_MS = 200;

interface StoredCatalog {
  /** Undefined if the folder has neither an intact catalog nor a manifest. */
  readonly catalog: BackupCatalog | undefined;
  readonly version: string | undefined;
  /** The reason why the stored catalog cannot be used, if it cannot. */
  readonly problem?: string;
}

/**
 * Reads the catalog. A damaged or missing catalog is rebuilt from the intact manifests, so it may
 * lack backups: `inspectBackupFolder` finds those.
 */
export async function readCatalog(store: ObjectStore): Promise<StoredCatalog> {
  const object = await getBackupObject(store, CATALOG_KEY);
  const version = object?.version;
  let problem = backupDamagedError(CATALOG_KEY, "it is missing").message;
  try {
    if (object)
      return { catalog: decodeBackupFile(object.bytes, CATALOG_KEY, catalogSchema), version };
  } catch (error) {
    if (!hasCode(error, "BACKUP_DAMAGED")) throw error;
    problem = error.message;
  }
  let catalog: BackupCatalog | undefined;
  for (const { key } of await store.list(`${MANIFESTS_FOLDER}/`)) {
    const manifest = await findManifest(store, key);
    if (manifest === undefined) continue;
    const { id, summary, log, isRepair, clusterName, clusterFingerprint } = manifest;
    const backups = [...(catalog?.backups ?? []), { id, summary, log, isRepair }];
    catalog = { clusterName, clusterFingerprint, lastId: id, backups, removing: [] };
  }
  return { catalog, version, problem };
}

/** Reads a manifest. Returns undefined if it is damaged or missing. */
export async function findManifest(
  store: ObjectStore,
  key: string,
): Promise<BackupManifest | undefined> {
  try {
    return await readBackupFile(store, key, manifestSchema);
  } catch (error) {
    if (hasCode(error, "BACKUP_DAMAGED")) return undefined;
    throw error;
  }
}

/** Changes the catalog by conditional writes, so that two nodes cannot undo each other's work. */
export class CatalogEditor {
  readonly #store: ObjectStore;
  readonly #scheduler: Scheduler;
  #catalog: BackupCatalog;
  #version: string | undefined;
  readonly #turns = new Semaphore();

  constructor(store: ObjectStore, origin: BackupOrigin, scheduler: Scheduler) {
    this.#store = store;
    this.#scheduler = scheduler;
    this.#catalog = { ...origin, lastId: 0, backups: [], removing: [] };
  }

  /** The catalog as it was last read or written. */
  get catalog(): BackupCatalog {
    return this.#catalog;
  }

  get isStored(): boolean {
    return this.#version !== undefined;
  }

  load(): Promise<BackupCatalog> {
    return this.#turns.run(() => this.#load());
  }

  /**
   * Applies a change to the stored catalog, and retries on conflicts.
   * @param change may throw. It is called again if another write came first, which may have been
   *   this edit's own write with a lost response.
   */
  edit(change: (catalog: BackupCatalog) => BackupCatalog): Promise<BackupCatalog> {
    return this.#turns.run(async () => {
      for (let tries = 1; ; tries++) {
        const catalog = change(await this.#load());
        const replaces = { version: this.#version };
        try {
          this.#version = await this.#store.put(CATALOG_KEY, encodeBackupFile(catalog), {
            replaces,
          });
          this.#catalog = catalog;
          return catalog;
        } catch (error) {
          if (!hasCode(error, "OBJECT_CHANGED") || tries >= EDIT_TRIES_MAX) throw error;
          await sleep(this.#scheduler, EDIT_PAUSE_MS);
        }
      }
    });
  }

  async #load(): Promise<BackupCatalog> {
    const { catalog, version } = await readCatalog(this.#store);
    this.#version = version;
    this.#catalog = catalog ?? { ...this.#catalog, backups: [], running: undefined };
    return this.#catalog;
  }
}
