/**
 * Keeps a restore drill's data from starting as an ordinary node. Only the restore command keeps a
 * drill apart, so another start would write to production's change feed, dead letters and backups.
 */
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { syncDirectory } from "#async/sync-directory";
import { ClusterError } from "#base/cluster-error";
import type { StetConfiguration } from "#platform/config/index";

const MARKER = ".drill";

/** Marks the data directory durably. Call it before the directory gets any data. */
export function markDrill({ baseFolder, folderName }: StetConfiguration["node"]): void {
  const directory = resolve(baseFolder, folderName);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  writeFileSync(resolve(directory, MARKER), "", { flush: true });
  syncDirectory(directory);
}

/** @throws ClusterError `DATA_DIRECTORY_MISMATCH` if a drill has left the data directory */
export function refuseDrill({ baseFolder, folderName }: StetConfiguration["node"]): void {
  const file = resolve(baseFolder, folderName, MARKER);
  if (!existsSync(file)) return;
  const text =
    "This data is from a restore drill. As a server it would write to production's change feed " +
    'and dead letters. For another drill, run "stet backup restore" again. If production is ' +
    `permanently gone and this copy replaces it, delete "${file}"`;
  throw new ClusterError("DATA_DIRECTORY_MISMATCH", text, { details: { file } });
}
