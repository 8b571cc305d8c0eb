import type { ObjectStore } from "#platform/object-store/object-store";
import { CATALOG_KEY, OWNER_FILE_KEY } from "./backup-format.ts";
import type { BackupNodeContext } from "./backup-host.ts";
import { CatalogEditor } from "./catalog.ts";
import { clusterBackupFolder } from "./folder-registry.ts";
import { KeysFileWriter } from "./newest-documents.ts";
import { deleteObjects, pruneLogArchive, removeBackup } from "./retention.ts";

/** A backup folder that the controller manages: the cluster's own, or an inherited one. */
export class ManagedBackupFolder {
  readonly fingerprint: string;
  readonly store: ObjectStore;
  readonly editor: CatalogEditor;
  readonly newest: KeysFileWriter;
  readonly #isOwn: boolean;

  /** @param confirm resolves if the keys and tokens in the folder may be overwritten */
  constructor(host: BackupNodeContext, fingerprint: string, confirm: () => Promise<void>) {
    const { root, origin, scheduler, cluster } = host;
    this.fingerprint = fingerprint;
    this.store = clusterBackupFolder(root, fingerprint);
    const named = { ...origin, clusterFingerprint: fingerprint };
    this.editor = new CatalogEditor(this.store, named, scheduler);
    this.newest = new KeysFileWriter(this.store, cluster.metadata, confirm);
    this.#isOwn = fingerprint === origin.clusterFingerprint;
  }

  /** Removes the objects that the catalog no longer needs. */
  async clean(signal: AbortSignal): Promise<void> {
    const { catalog } = this.editor;
    for (const id of catalog.removing) {
      signal.throwIfAborted();
      await removeBackup(this.store, catalog, id);
      await this.editor.edit((now) => ({
        ...now,
        removing: now.removing.filter((other) => other !== id),
      }));
    }
    signal.throwIfAborted();
    await pruneLogArchive(this.store, this.editor.catalog, this.#isOwn);
  }

  /**
   * Removes the whole folder. The owner file is deleted last, so that an interrupted removal can
   * continue.
   */
  async remove(): Promise<void> {
    const last = [CATALOG_KEY, OWNER_FILE_KEY];
    const keys = (await this.store.list("")).map(({ key }) => key);
    await deleteObjects(
      this.store,
      keys.filter((key) => !last.includes(key)),
    );
    for (const key of last) await this.store.delete(key);
  }
}
