/**
 * Encryption at rest. User contents are encrypted before they are written to a log record, and
 * decrypted when they leave the cluster.
 */
export { ClusterKeys } from "./cluster-keys.ts";
export type { Encryption } from "./encryption.ts";
export { createFailureDecryptor } from "./error-decryptor.ts";
export { decodeKeyDocument } from "./key-document-codec.ts";
export type { KeySecrets } from "./key-ring.ts";
export { openMasterKeys } from "./master-key.ts";
