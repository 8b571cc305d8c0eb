import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { syncDirectory } from "#async/sync-directory";

import { lockDirectory } from "./directory-lock.ts";

/** A user may be allowed to create entries in a directory, but not to open and sync it. */
const UNREADABLE = ["EACCES"];

/**
 * Accesses the small files at the top of a locked data directory. Simulations supply their own
 * implementation.
 */
export interface DirectoryFiles {
  readonly path: string;
  list(): readonly string[];
  /** Reads a file's text. Returns `undefined` if the file does not exist. */
  read(name: string): string | undefined;
  /** Reads the files with this name in the sibling directories. */
  readBeside?(name: string): readonly string[];
  /** Replaces a file's text atomically. Durable on return. */
  write(name: string, text: string): void;
  /** Releases the directory's lock. */
  release(): void;
}

/**
 * Creates the directory when it is missing, and locks it.
 *
 * @throws ClusterError `DATA_DIRECTORY_LOCKED`
 */
export function openDirectoryFiles(path: string): DirectoryFiles {
  createDurably(resolve(path));
  const lock = lockDirectory(path);
  return {
    path,
    list: () => readdirSync(path),
    read: (name) => readText(join(path, name)),
    readBeside: (name) => readBeside(resolve(path), name),
    write: (name, text) => writeDurably(path, name, text),
    release: () => lock.release(),
  };
}

/**
 * Creates a directory and its missing parents. Their directory entries are durable on return;
 * otherwise a power loss could make a synced log unreachable.
 */
function createDurably(path: string): void {
  const first = mkdirSync(path, { recursive: true, mode: 0o700 });
  // Sync even if the directory existed: an interrupted start may have created it without syncing
  // its entry.
  for (let entry = path; ; entry = dirname(entry)) {
    syncDirectory(dirname(entry), UNREADABLE);
    if (first === undefined || entry === resolve(first) || entry === dirname(entry)) return;
  }
}

function readText(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

function readBeside(path: string, name: string): readonly string[] {
  const parent = dirname(path);
  try {
    const others = readdirSync(parent).filter((each) => join(parent, each) !== path);
    return others.flatMap((each) => {
      const file = join(parent, each, name);
      return existsSync(file) ? [readFileSync(file, "utf8")] : [];
    });
  } catch {
    // Ignore the error: sibling directories may belong to another user, and be unreadable.
    return [];
  }
}

function writeDurably(directory: string, name: string, text: string): void {
  const path = join(directory, name);
  const draft = `${path}.new`;
  const descriptor = openSync(draft, "w", 0o600);
  try {
    // Use `writeFileSync`, since a single write may be partial, as on a full disk.
    writeFileSync(descriptor, text);
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
  renameSync(draft, path);
  syncDirectory(directory, UNREADABLE);
}
