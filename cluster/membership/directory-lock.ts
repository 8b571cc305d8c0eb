import {
  closeSync,
  linkSync,
  openSync,
  readFileSync,
  renameSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";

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

const LOCK_NAME = ".lock";
const ATTEMPTS_MAX = 5;

/**
 * Locks a data directory, taking over the lock of a dead process.
 * @throws ClusterError `DATA_DIRECTORY_LOCKED` if a live process holds the lock
 */
export function lockDirectory(directory: string): DirectoryLock {
  const path = join(directory, LOCK_NAME);
  const startedAt = operatingSystem.startOf(process.pid) ?? "";
  const own: Holder = { pid: process.pid, startedAt, boot: operatingSystem.bootId() };
  const text = JSON.stringify(own);
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    if (tryCreateLock(path, text)) return { release: () => releaseLock(path, text) };
    const found = readText(path);
    if (found === undefined) continue;
    const holder = parseHolder(found);
    if (holder !== undefined && isAlive(holder)) throw locked(directory, holder.pid);
    removeStale(path, found);
  }
  throw locked(directory, undefined);
}

/**
 * Atomically creates the lock file with its complete contents. Returns false if it already exists.
 */
function tryCreateLock(path: string, text: string): boolean {
  const draft = `${path}.${process.pid}`;
  writeFileSync(draft, text, { mode: 0o600 });
  try {
    linkSync(draft, path);
    return true;
  } catch (error) {
    if (isCode(error, "EEXIST")) return false;
    if (!isCode(error, "EPERM") && !isCode(error, "ENOTSUP")) throw error;
    return createExclusively(path, text);
  } finally {
    unlinkSync(draft);
  }
}

/** Creates the lock file on file systems without hard links. */
function createExclusively(path: string, text: string): boolean {
  try {
    const descriptor = openSync(path, "wx", 0o600);
    writeFileSync(descriptor, text);
    closeSync(descriptor);
    return true;
  } catch (error) {
    if (isCode(error, "EEXIST")) return false;
    throw error;
  }
}

/**
 * Removes a stale lock, but never a fresh one: another process may be taking over the lock
 * concurrently.
 */
function removeStale(path: string, staleText: string): void {
  const aside = `${path}.stale.${process.pid}`;
  try {
    renameSync(path, aside);
  } catch (error) {
    if (isCode(error, "ENOENT")) return;
    throw error;
  }
  const moved = readText(aside);
  if (moved !== undefined && moved !== staleText) {
    // Another process replaced the stale lock first, and this process has moved that new lock. Put
    // it back.
    try {
      linkSync(aside, path);
    } catch {
      // The lock cannot be put back, because a third process has created another one meanwhile.
    }
  }
  unlinkSync(aside);
}

function releaseLock(path: string, text: string): void {
  if (readText(path) === text) unlinkSync(path);
}

function isAlive(holder: Holder): boolean {
  if (holder.boot !== operatingSystem.bootId()) return false;
  try {
    process.kill(holder.pid, 0);
  } catch (error) {
    if (isCode(error, "ESRCH")) return false;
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

function readText(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}

function locked(directory: string, pid: number | undefined): ClusterError {
  const holder = pid === undefined ? "another process" : `process ${pid}`;
  return new ClusterError(
    "DATA_DIRECTORY_LOCKED",
    `The data directory "${directory}" is in use by ${holder}. Stop that process first, or give ` +
      "this node a directory of its own, with node-name or base-dir",
    { details: { directory, pid } },
  );
}

function isCode(error: unknown, code: string): boolean {
  return error instanceof Error && (error as NodeJS.ErrnoException).code === code;
}
