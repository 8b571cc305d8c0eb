/**
 * Reads and writes the cluster's registry of its backup folders, and reads the owner file of a
 * folder.
 */

import { observeHeartbeat } from "#backup/snapshots/index";
import type { Clock } from "#base/clock";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Metadata } from "#cluster";
import { BACKUP_FOLDERS_DOCUMENT, type BackupFolderRegistry } from "#core/api-types/backups";
import { hasCode } from "#core/errors/index";
import type { ObjectStore } from "#platform/object-store/object-store";
import { PrefixedStore } from "#platform/object-store/prefixed-store";
import {
  CLUSTERS_FOLDER,
  decodeBackupFile,
  type FolderOwner,
  folderOwnerSchema,
  getBackupObject,
  OWNER_FILE_KEY,
} from "./backup-format.ts";
import { keysFileDigestOf } from "./newest-documents.ts";

const EDIT_TRIES_MAX = 5;

export function clusterBackupFolder(root: ObjectStore, fingerprint: string): ObjectStore {
  return new PrefixedStore(root, `${CLUSTERS_FOLDER}/${fingerprint}`);
}

/**
 * Returns the initial folder registry of a cluster that is about to be restored from this folder.
 */
export async function initialFolderRegistry(store: ObjectStore, clock: Clock) {
  const [heartbeat, keysDigest] = [
    await observeHeartbeat(store, clock),
    await keysFileDigestOf(store),
  ];
  return {
    name: BACKUP_FOLDERS_DOCUMENT,
    contents: encodeJson({ tokens: {}, heartbeat, keysDigest } satisfies BackupFolderRegistry),
  };
}

export async function readFolderRegistry(metadata: Pick<Metadata, "getLatest">) {
  const document = await metadata.getLatest(BACKUP_FOLDERS_DOCUMENT);
  const registry =
    document === undefined ? { tokens: {} } : decodeJson<BackupFolderRegistry>(document.contents);
  return { registry: registry as BackupFolderRegistry, version: document?.version ?? 0 };
}

export async function editFolderRegistry(
  metadata: Pick<Metadata, "getLatest" | "put">,
  change: (registry: BackupFolderRegistry) => BackupFolderRegistry,
): Promise<void> {
  for (let tries = 0; tries < EDIT_TRIES_MAX; tries++) {
    const { registry, version } = await readFolderRegistry(metadata);
    if (
      (await metadata.put(BACKUP_FOLDERS_DOCUMENT, encodeJson(change(registry)), version)).isWritten
    )
      return;
  }
  throw new Error("Another node keeps the backups at the same time");
}

/**
 * Reads a backup folder's `owner.json`. The owner is undefined if the file is damaged or missing,
 * as in folders that only earlier versions of Stet have written to.
 */
export async function readFolderOwner(
  store: ObjectStore,
): Promise<{ readonly owner?: FolderOwner | undefined; readonly version: string | undefined }> {
  const object = await getBackupObject(store, OWNER_FILE_KEY);
  const version = object?.version;
  try {
    return {
      owner: object && decodeBackupFile(object.bytes, OWNER_FILE_KEY, folderOwnerSchema),
      version,
    };
  } catch (error) {
    if (hasCode(error, "BACKUP_DAMAGED")) return { version };
    throw error;
  }
}

/**
 * True if the folder has no owner, or if its ownership token is in this cluster's folder registry,
 * so that no clone of the cluster wrote it. Callers must read `owner.json` before the registry,
 * because a new token is written to the registry first.
 */
export function isOwnerTokenKnown(
  { tokens }: BackupFolderRegistry,
  owner: FolderOwner | undefined,
): boolean {
  // Search the tokens of all locations, since nodes may mount the same shared folder under
  // different paths.
  return owner === undefined || Object.values(tokens).some((each) => each.includes(owner.token));
}
