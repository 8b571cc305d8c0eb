import { type BackupNodeContext, makesAutomaticBackups } from "./backup-host.ts";
import { readFolderOwner } from "./folder-registry.ts";
import type { FolderOwnership } from "./ownership.ts";
import {
  findExpiredBackups,
  withBackupsMarkedForRemoval,
  withoutRunningBackup,
} from "./retention.ts";

export interface FolderMaintenanceOptions {
  readonly signal: AbortSignal;
  /** Writes the cluster's heartbeat to the folders. */
  announce(): Promise<void>;
}

/**
 * `keys.json` is checked again at this interval, because the store can lose a write: a folder that
 * was not mounted comes back in its earlier state.
 */
const REREAD_KEYS_MS = 60_000;

/**
 * Maintains the controller's folders between backups: saves the newest keys, renews the ownership,
 * and removes obsolete objects.
 */
export class FolderMaintenance {
  /** The reason why a folder lacks the newest keys or tokens, if any folder does. */
  keysFailure: string | undefined;
  readonly #host: BackupNodeContext;
  readonly #ownership: FolderOwnership;
  readonly #options: FolderMaintenanceOptions;
  #loading: Promise<void> | undefined;
  #inheriting: Promise<void> | undefined;
  #cleaning: Promise<void> = Promise.resolve();
  #isMaintaining = false;
  #announcedCount = 0;
  #rereadMs: number;

  constructor(
    host: BackupNodeContext,
    ownership: FolderOwnership,
    options: FolderMaintenanceOptions,
  ) {
    this.#host = host;
    this.#ownership = ownership;
    this.#options = options;
    this.#rereadMs = host.clock.monotonicMs() + REREAD_KEYS_MS;
  }

  /**
   * Resolves when the catalog has been loaded and, if the folder is in use, its owner has been
   * checked.
   */
  load(): Promise<void> {
    this.#loading ??= this.#load().catch((error: unknown) => {
      this.#loading = undefined;
      throw error;
    });
    return this.#loading;
  }

  /** Renews the ownership when that is due, and saves documents that have changed. */
  async maintain(): Promise<void> {
    if (this.#isMaintaining || this.#options.signal.aborted) return;
    this.#isMaintaining = true;
    const ownership = this.#ownership;
    try {
      await this.load();
      if (makesAutomaticBackups(this.#host)) this.#inherit();
      // Renew the ownership of the backup folder only if the folder is already in use. Until its
      // first backup, a cluster writes nothing there.
      if (ownership.isOwner !== undefined) await ownership.check().catch(() => undefined);
      const { folders } = ownership;
      if (folders.length > this.#announcedCount) void this.#options.announce();
      this.#announcedCount = folders.length;
      this.keysFailure = await this.#saveKeys();
    } catch {
      // Ignore the error: the backup controller itself reports an unreadable catalog.
    }
    this.#isMaintaining = false;
  }

  /**
   * Applies the retention policy to the backups inherited from replaced clusters, as if they were
   * older backups of this cluster.
   */
  expireInherited(): void {
    this.#later(async () => {
      const { own, inherited } = this.#ownership;
      const older = inherited.flatMap(({ editor }) => editor.catalog.backups);
      const all = [
        ...older.sort((left, right) => left.id - right.id),
        ...own.editor.catalog.backups,
      ];
      const expired = findExpiredBackups(all, this.#host.settings, this.#host.clock.nowMs());
      for (const { editor } of inherited) {
        const gone = editor.catalog.backups.filter((entry) => expired.includes(entry));
        if (gone.length === 0 && editor.catalog.running === undefined) continue;
        await editor.edit((catalog) =>
          withBackupsMarkedForRemoval(withoutRunningBackup(catalog), gone),
        );
      }
    });
  }

  /**
   * Removes the objects that the catalogs no longer need. Leftovers are removed after the next
   * backup.
   */
  clean(): void {
    const ownership = this.#ownership;
    this.#later(async () => {
      for (const folder of ownership.folders.toReversed()) {
        await folder.clean(this.#options.signal);
        const isEmpty = folder !== ownership.own && folder.editor.catalog.backups.length === 0;
        if (isEmpty) await ownership.remove(folder);
      }
    });
  }

  async #load(): Promise<void> {
    const { editor, store } = this.#ownership.own;
    const { backups } = await editor.load();
    // A folder with only an owner file is in use too: a cluster that inherits backups claims its
    // own folder before it makes its first backup.
    const isUsed = editor.isStored || backups.length > 0 || (await readFolderOwner(store)).owner;
    if (isUsed) await this.#ownership.check();
  }

  async #saveKeys(): Promise<string | undefined> {
    let failure: string | undefined;
    const nowMs = this.#host.clock.monotonicMs();
    const rereads = nowMs >= this.#rereadMs;
    if (rereads) this.#rereadMs = nowMs + REREAD_KEYS_MS;
    for (const { store, newest } of this.#ownership.folders) {
      // Ignore a failure of this periodic re-check: a failed read does not mean that `keys.json` is
      // out of date.
      if (rereads) await newest.save(true).catch(() => undefined);
      await newest.save().catch((error: Error) => {
        failure ??= `${store.location}: ${error.message}`;
      });
    }
    return failure;
  }

  #inherit(): void {
    this.#inheriting ??= this.#ownership.inherit(this.#options.signal).catch(() => {
      this.#inheriting = undefined;
    });
  }

  #later(work: () => Promise<void>): void {
    const { signal } = this.#options;
    const run = async () => {
      await this.#ownership.check();
      if (this.#ownership.isOwner === true && !signal.aborted) await work();
    };
    this.#cleaning = this.#cleaning.then(run).catch((error: unknown) => {
      if (!signal.aborted) this.#host.logger.warn("Old backups could not be removed", { error });
    });
  }
}
