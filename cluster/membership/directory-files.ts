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

import { lockDirectory } from "./directory-lock.ts";

/** Small files at the top of a data directory, which is locked. Simulations bring their own. */
export interface DirectoryFiles {
  readonly path: string;
  list(): readonly string[];
  /** A text; `undefined` when there is no such file. */
  read(name: string): string | undefined;
  /** Texts of that name in the directories beside this one. */
  readBeside?(name: string): readonly string[];
  /** Replaces a text as a whole; durable on return. */
  write(name: string, text: string): void;
  /** Gives the lock back. */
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
 * Creates a directory and what is missing above it. All of their entries are durable on return: a
 * power loss could otherwise leave a node whose log was synced and cannot be found.
 */
function createDurably(path: string): void {
  const first = mkdirSync(path, { recursive: true, mode: 0o700 });
  // A start that was interrupted may have created it without syncing its entry.
  for (let entry = path; ; entry = dirname(entry)) {
    syncDirectory(dirname(entry));
    if (first === undefined || entry === resolve(first) || entry === dirname(entry)) return;
  }
}

function syncDirectory(path: string): void {
  let descriptor: number;
  try {
    descriptor = openSync(path, "r");
  } catch (error) {
    // Entries may be made and found in a directory that this user may not list.
    if ((error as NodeJS.ErrnoException).code === "EACCES") return;
    throw error;
  }
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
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
    // Others may belong to another user.
    return [];
  }
}

function writeDurably(directory: string, name: string, text: string): void {
  const path = join(directory, name);
  const draft = `${path}.new`;
  const descriptor = openSync(draft, "w", 0o600);
  try {
    // A single write may take only a part, as on a full disk.
    writeFileSync(descriptor, text);
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
  renameSync(draft, path);
  syncDirectory(directory);
}
