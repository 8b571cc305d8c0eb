/**
 * Writes consistent backups of a whole cluster and the archive of its log, and reads them back for
 * a new cluster. The caller opens and closes the object store.
 */
export { BackupNode } from "./backup-node.ts";
export { backupSeed } from "./backup-seed.ts";
export { checkCopies, findKeyHolders } from "./check-copies.ts";
export { folderOf, initialFolderRegistry } from "./folder-registry.ts";
export { KEY_DOCUMENT, readNewestDocuments } from "./newest-documents.ts";
export { chooseRestorePoint, listBackups, type RestorePoint } from "./restore-point.ts";
export { verifyRestorePoint } from "./verify.ts";
