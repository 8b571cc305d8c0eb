/**
 * Encryption at rest: contents of users are sealed before they go into a record, and opened where
 * they leave.
 */
export { ClusterKeys, type KeyReport } from "./cluster-keys.ts";
export { errorOpener } from "./error-opener.ts";
export { decodeKeyBook } from "./key-book.ts";
export type { KeySecrets } from "./key-ring.ts";
export { openMasterKeys } from "./master-key.ts";
export type { Sealing } from "./sealing.ts";
