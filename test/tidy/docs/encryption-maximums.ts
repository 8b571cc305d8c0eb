import type { Source } from "./maximum-values.ts";

const KEYS = "src/security/encryption/key-document.ts";
const MAXIMUMS = "src/security/encryption/key-maximums.ts";

/** The rows of the page of maximums about encryption keys. */
export const ENCRYPTION: readonly (readonly [what: string, source: Source, beyond: string])[] = [
  ["destroyed keys, in the life of a cluster", [MAXIMUMS, "DESTROYED_MAX"], "KEYS_NOT_CHANGED"],
  [
    "scopes whose key is rotated and not destroyed",
    [MAXIMUMS, "ROTATED_SCOPES_MAX"],
    "KEYS_NOT_CHANGED",
  ],
  ["rotations of one scope's key", [KEYS, "ROTATIONS_MAX"], "KEYS_NOT_CHANGED"],
];
