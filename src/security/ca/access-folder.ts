import type { X509Certificate } from "node:crypto";
import {
  chmodSync,
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { findKey, readAuthorities } from "./authorities.ts";

/** Files of a node's access folder. */
export const ACCESS_FILES = {
  authority: "ca.crt",
  /** Only on the node that issues certificates. During a renewal it has both keys. */
  authorityKey: "ca.key",
  invitations: "invitations.json",
  certificate: "node.crt",
  key: "node.key",
  /** How far the last join has come: a join token is used once. */
  join: "join.json",
} as const;

type AccessFile = keyof typeof ACCESS_FILES;

/** What everyone may read: the others are for their owner only. */
const PUBLIC: ReadonlySet<AccessFile> = new Set(["authority", "certificate"]);

/** Where a node keeps certificates that `stet access` has made, and their private keys. */
export class AccessFolder {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  pathOf(file: AccessFile): string {
    return join(this.path, ACCESS_FILES[file]);
  }

  /** Undefined if there is no such file. */
  read(file: AccessFile): string | undefined {
    try {
      return readFileSync(this.pathOf(file), "utf8");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  }

  /** Replaces a file as a whole. */
  write(file: AccessFile, text: string): void {
    mkdirSync(this.path, { recursive: true, mode: 0o700 });
    const path = this.pathOf(file);
    const draft = `${path}.new`;
    const mode = PUBLIC.has(file) ? 0o644 : 0o600;
    writeFileSync(draft, text, { mode, flush: true });
    // One that an interrupted start left behind keeps its mode.
    chmodSync(draft, mode);
    renameSync(draft, path);
    // Other nodes rely on what this one has written, also after a power failure.
    const folder = openSync(this.path, "r");
    try {
      fsyncSync(folder);
    } finally {
      closeSync(folder);
    }
  }
}

/** Certificate and key of the authority that issues; undefined unless both are there. */
export function readAuthority(
  folder: AccessFolder,
): { readonly cert: string; readonly key: string } | undefined {
  const issuer = readAuthorities(folder.read("authority"))?.issuer;
  const key = issuer && findKey(issuer, folder.read("authorityKey"));
  return key === undefined ? undefined : { cert: String(issuer), key };
}

/** The authorities of the cluster that this node trusts; the one that issues comes first. */
export function readTrusted(folder: AccessFolder): readonly X509Certificate[] {
  return readAuthorities(folder.read("authority"))?.all ?? [];
}
