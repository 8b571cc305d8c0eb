import { accessSync, constants, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";

import { operatingSystem } from "#async/operating-system";
import { ClusterError } from "#base/cluster-error";

/** An exclusive hold on a data directory. */
export interface DirectoryLock {
  release(): void;
}

/**
 * The process that holds a lock. Its start time and boot id distinguish it from a later process
 * with the same id.
 */
interface Holder {
  readonly pid: number;
  readonly startedAt: string;
  readonly boot: string;
}

/** This file names the holder. Releases before 0.7.0 have no other lock. */
const HOLDER_NAME = ".lock";
/** The kernel locks this empty file, which also holds between containers. */
const KERNEL_LOCK_NAME = ".kernel-lock";
const SQLITE_BUSY = 5;

/**
 * Locks a data directory until the lock is released, or the process ends.
 * @throws ClusterError `DATA_DIRECTORY_LOCKED` if a live process holds the lock
 */
export function lockDirectory(directory: string): DirectoryLock {
  const path = join(directory, HOLDER_NAME);
  const holder = parseHolder(readText(path));
  if (holder !== undefined && isAlive(holder)) throw locked(directory, holder.pid);
  const held = lockFile(join(directory, KERNEL_LOCK_NAME));
  if (held === undefined) throw locked(directory, undefined);
  const release = () => {
    if (!held.isOpen) return;
    rmSync(path, { force: true });
    held.close();
  };
  const startedAt = operatingSystem.startOf(process.pid) ?? "";
  const own: Holder = { pid: process.pid, startedAt, boot: operatingSystem.bootId() };
  try {
    rmSync(path, { force: true });
    writeFileSync(path, JSON.stringify(own), { mode: 0o600 });
  } catch (error) {
    held.close();
    throw error;
  }
  return { release };
}

/** Node reaches `fcntl` locks only through SQLite. Returns `undefined` if the file is locked. */
function lockFile(path: string): DatabaseSync | undefined {
  // A process loses its lock when it closes any descriptor of the file, so this rarely opens one.
  if (statSync(path, { throwIfNoEntry: false })?.size !== 0) writeFileSync(path, "");
  accessSync(path, constants.W_OK);
  const file = new DatabaseSync(path);
  try {
    file.exec("PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE");
    return file;
  } catch (error) {
    file.close();
    if ((error as { readonly errcode?: number }).errcode === SQLITE_BUSY) return undefined;
    throw error;
  }
}

function isAlive(holder: Holder): boolean {
  if (holder.boot !== operatingSystem.bootId()) return false;
  try {
    process.kill(holder.pid, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ESRCH") return false;
  }
  // Compare start times to detect a reused process id. If either time is unknown, assume that the
  // lock's holder is alive.
  const startedAt = operatingSystem.startOf(holder.pid);
  return holder.startedAt === "" || startedAt === undefined || startedAt === holder.startedAt;
}

function parseHolder(text: string): Holder | undefined {
  try {
    const { pid, startedAt, boot } = JSON.parse(text) as Partial<Holder>;
    if (typeof pid !== "number" || startedAt === undefined || boot === undefined) return undefined;
    return { pid, startedAt, boot };
  } catch {
    return undefined;
  }
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

function locked(directory: string, pid: number | undefined): ClusterError {
  const holder =
    pid === undefined ? "another process, maybe in another container" : `process ${pid}`;
  return new ClusterError(
    "DATA_DIRECTORY_LOCKED",
    `The data directory "${directory}" is in use by ${holder}. Stop that process first, or give ` +
      "this node a directory of its own, with node-name or base-dir",
    { details: { directory, pid } },
  );
}
