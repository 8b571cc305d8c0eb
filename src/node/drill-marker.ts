/**
 * Keeps a restore drill's data from starting as an ordinary node. Only the restore command keeps a
 * drill apart, so another start would write to production's change feed, dead letters and backups.
 */
import { existsSync, globSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { syncDirectory } from "#async/sync-directory";
import { ClusterError } from "#base/cluster-error";
import type { StetConfiguration } from "#platform/config/index";
import { LOG } from "./own-name.ts";

const MARKER = ".drill";

/** Marks the data directory durably. Call it before the directory gets any data. */
export function markDrill({ baseFolder, folderName }: StetConfiguration["node"]): void {
  const directory = resolve(baseFolder, folderName);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  writeFileSync(resolve(directory, MARKER), "", { flush: true });
  syncDirectory(directory);
}

/**
 * @throws ClusterError `DATA_DIRECTORY_MISMATCH` if a drill has left the data directory, or if the
 *   node would start empty beside a drill's
 */
export function refuseDrill({ baseFolder, folderName }: StetConfiguration["node"]): void {
  const file = resolve(baseFolder, folderName, MARKER);
  if (!existsSync(file)) {
    if (!existsSync(resolve(baseFolder, folderName, LOG))) refuseDrillBeside(baseFolder);
    return;
  }
  const text =
    "This data is from a restore drill. As a server it would write to production's change feed " +
    'and dead letters. For another drill, run "stet backup restore" again. If production is ' +
    `permanently gone and this copy replaces it, delete "${file}"`;
  throw new ClusterError("DATA_DIRECTORY_MISMATCH", text, { details: { file } });
}

function refuseDrillBeside(baseFolder: string): void {
  const [found] = globSync(`*/${MARKER}`, { cwd: baseFolder });
  if (found === undefined) return;
  const file = resolve(baseFolder, found);
  const text =
    `This node has no data, and "${dirname(file)}" is from a restore drill. The node would ` +
    "start empty, and could write to production's backups. For another drill, run " +
    '"stet backup restore" again. For a new node, choose another base-dir';
  throw new ClusterError("DATA_DIRECTORY_MISMATCH", text, { details: { file } });
}
