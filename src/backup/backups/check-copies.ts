/**
 * Checks in the store whether the backups have the latest change of a document. Any node can do
 * this.
 */

import { forEachLimited } from "#async/for-each-limited";
import { type Metadata, readRestoreOrigin } from "#cluster";
import type { CopyStatusByLocation } from "#platform/documents/document-copies";
import type { LatestBackedUpDocumentName } from "#platform/documents/document-table";
import type { ObjectStore } from "#platform/object-store/object-store";
import { type BackupOrigin, CLUSTERS_FOLDER } from "./backup-format.ts";
import { readCatalog } from "./catalog.ts";
import {
  clusterBackupFolder,
  isOwnerTokenKnown,
  readFolderOwner,
  readFolderRegistry,
} from "./folder-registry.ts";
import { keySetIdOf, readDocumentsForKeysFile, readKeysFile } from "./newest-documents.ts";

const FOLDERS_AT_ONCE = 8;

/** Identifies the destination and the folder in which a cluster keeps its backups. */
export interface BackupLocation {
  readonly root: ObjectStore;
  readonly origin: BackupOrigin;
}

const MISSING = 'the backups are missing there: mount the folder, or run "stet backup create"';

/**
 * Returns, for each backup folder, why it lacks the latest version of a document, or undefined if
 * it has that version. The map is empty if a clone of this cluster owns the folder. Rejects if the
 * store or the metadata is unavailable.
 */
export async function checkBackupsHaveDocument(
  { root, origin }: BackupLocation,
  metadata: Metadata,
  name: LatestBackedUpDocumentName,
): Promise<CopyStatusByLocation> {
  const { inherited } = (await readFolderRegistry(metadata)).registry;
  const sourceFingerprint = inherited === undefined ? await readRestoreOrigin(metadata) : undefined;
  const kept = (inherited ?? []).filter(({ isRemoved }) => !isRemoved);
  const read = async (fingerprint: string) => {
    const store = clusterBackupFolder(root, fingerprint);
    const reads = [readFolderOwner(store), readCatalog(store), readKeysFile(store)] as const;
    const [{ owner }, { catalog }, { documents }] = await Promise.all(reads);
    return { location: store.location, owner, catalog, documents };
  };
  // Read concurrently, so that even a slow store responds before the command times out.
  const [own, replaced, ...others] = await Promise.all([
    read(origin.clusterFingerprint),
    sourceFingerprint === undefined ? undefined : read(sourceFingerprint),
    ...kept.map(({ fingerprint }) => read(fingerprint)),
  ]);
  const { registry } = await readFolderRegistry(metadata);
  const copies = new Map<string, string | undefined>();
  if (!isOwnerTokenKnown(registry, own.owner)) return copies;
  const latest = await metadata.get(name);
  const check = ({ location, documents }: typeof own) => {
    const stored = documents.find((each) => each.name === name);
    const isSame = latest === undefined || stored?.contents.equals(latest.contents) === true;
    copies.set(location, isSame ? undefined : "the cluster has not written the change yet");
  };
  // A backup folder on an unmounted file system looks empty. If the cluster has written to it
  // before, report it as missing.
  if (own.catalog === undefined && own.location in registry.tokens)
    copies.set(own.location, MISSING);
  else if (own.owner !== undefined || own.catalog !== undefined) check(own);
  for (const folder of others) {
    if (folder.owner?.clusterFingerprint === origin.clusterFingerprint) check(folder);
  }
  if (replaced?.catalog?.clusterName === origin.clusterName) {
    copies.set(replaced.location, 'the cluster takes them over after "stet cluster resume"');
  }
  return copies;
}

/**
 * Returns the locations of all folders that have a version of this cluster's keys: its own folder,
 * and those of any cluster that it descends from or that was restored from it.
 *
 * @param onListed gets the locations of all folders, before any of them is read
 */
export async function findFoldersWithKeys(
  { root, origin }: BackupLocation,
  metadata: Metadata,
  onListed: (locations: readonly string[]) => void,
): Promise<string[]> {
  const id = keySetIdOf(await readDocumentsForKeysFile(metadata));
  const names = id === undefined ? [] : await root.listFolders(CLUSTERS_FOLDER);
  onListed(names.map((name) => clusterBackupFolder(root, name).location));
  const { inherited = [] } = (await readFolderRegistry(metadata)).registry;
  // The cluster's own and inherited folders are known to hold its encryption keys. Skip reading
  // them, which could time out on a slow store.
  const known = [origin.clusterFingerprint, ...inherited.map(({ fingerprint }) => fingerprint)];
  const found: string[] = [];
  await forEachLimited(names, FOLDERS_AT_ONCE, async (name) => {
    const store = clusterBackupFolder(root, name);
    const hasKeys =
      known.includes(name) || keySetIdOf((await readKeysFile(store)).documents) === id;
    if (hasKeys) found.push(store.location);
  });
  return found.sort();
}
