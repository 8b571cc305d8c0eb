/**
 * Writes consistent backups of a whole cluster and the archive of its log, and reads them back for
 * a new cluster. The caller opens and closes the object store.
 */
export { BackupNode } from "./backup-node.ts";
export { clusterSeedFromBackup } from "./backup-seed.ts";
export { checkBackupsHaveDocument, findFoldersWithKeys } from "./check-copies.ts";
export { clusterBackupFolder, initialFolderRegistry } from "./folder-registry.ts";
export {
  decodeReadableKeyFields,
  ENCRYPTION_KEYS_DOCUMENT,
  readKeysFile,
} from "./newest-documents.ts";
export {
  type ChosenRestorePoint,
  chooseRestorePoint,
  listBackups,
  type RestorePoint,
  searchRestorePoint,
} from "./restore-point.ts";
export { verifyRestorePoint } from "./verify.ts";
