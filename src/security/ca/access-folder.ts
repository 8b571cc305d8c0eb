import type { X509Certificate } from "node:crypto";
import { chmodSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { syncDirectory } from "#async/sync-directory";
import { findAuthorityKey, parseAuthorities } from "./authorities.ts";

/** Files of a node's access folder. */
export const ACCESS_FILES = {
  authority: "ca.crt",
  /** Exists only on the node that issues certificates. During a renewal, it holds both keys. */
  authorityKey: "ca.key",
  invitations: "invitations.json",
  certificate: "node.crt",
  key: "node.key",
  /**
   * The file with the progress of this node's last join. A retry needs it, because a join token
   * works only once.
   */
  join: "join.json",
} as const;

type AccessFile = keyof typeof ACCESS_FILES;

/** The files that everyone may read. All other files are readable only by their owner. */
const PUBLIC: ReadonlySet<AccessFile> = new Set(["authority", "certificate"]);

/**
 * The folder in which a node keeps the certificates that `stet access` created, and their private
 * keys.
 */
export class AccessFolder {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  pathOf(file: AccessFile): string {
    return join(this.path, ACCESS_FILES[file]);
  }

  /** Returns the contents of a file, or undefined if it does not exist. */
  read(file: AccessFile): string | undefined {
    try {
      return readFileSync(this.pathOf(file), "utf8");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }

  /** Replaces a file atomically and durably. */
  write(file: AccessFile, text: string): void {
    mkdirSync(this.path, { recursive: true, mode: 0o700 });
    const path = this.pathOf(file);
    const draft = `${path}.new`;
    const mode = PUBLIC.has(file) ? 0o644 : 0o600;
    writeFileSync(draft, text, { mode, flush: true });
    // Set the mode explicitly: if an interrupted write has left the temporary file behind, it keeps
    // its old mode.
    chmodSync(draft, mode);
    renameSync(draft, path);
    // Sync the folder too: other nodes rely on this write, even after a power failure.
    syncDirectory(this.path);
  }
}

/** Returns the certificate and key of the issuing authority, or undefined if either is missing. */
export function readIssuingAuthority(
  folder: AccessFolder,
): { readonly cert: string; readonly key: string } | undefined {
  const issuer = parseAuthorities(folder.read("authority"))?.issuer;
  const key = issuer && findAuthorityKey(issuer, folder.read("authorityKey"));
  return key === undefined ? undefined : { cert: String(issuer), key };
}

/** Returns the cluster's authorities that this node trusts, with the issuing authority first. */
export function readTrustedAuthorities(folder: AccessFolder): readonly X509Certificate[] {
  return parseAuthorities(folder.read("authority"))?.all ?? [];
}
