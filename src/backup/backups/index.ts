/**
 * Writes consistent backups of a whole cluster and the archive of its log, and reads them back for
 * a new cluster. The caller opens and closes the object store.
 */
export { BackupNode } from "./backup-node.ts";
export { backupSeed } from "./backup-seed.ts";
export { checkCopies, findKeyHolders } from "./check-copies.ts";
export { firstFolderBook, folderOf } from "./folder-book.ts";
export { KEY_DOCUMENT, readNewest } from "./newest-documents.ts";
export { chooseRestorePoint, listBackups, type RestorePoint } from "./restore-point.ts";
export { verifyRestorePoint } from "./verify.ts";
