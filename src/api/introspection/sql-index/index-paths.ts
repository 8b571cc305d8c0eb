import { rmSync } from "node:fs";
import { join } from "node:path";

/** Name of the database that has the index. */
export const SQL_INDEX_DATABASE = "mirror";

const FILES = ["invocations-1.db", "invocations-2.db"];
/** Suffixes of the database file and of the files that the engine writes beside it. */
const COMPANIONS = ["", ".wal", ".wal.checkpoint", ".wal.recovery"];

/**
 * Returns the two files that successive builds of the SQL index alternate between, since readers
 * may still have the previous file open.
 */
export function sqlIndexPaths(folder: string): readonly string[] {
  return FILES.map((name) => join(folder, name));
}

/** Returns the paths of a database file and its write-ahead log files. */
export function databaseAndWalPaths(path: string): readonly string[] {
  return COMPANIONS.map((end) => `${path}${end}`);
}

export function removeDatabaseFiles(path: string): void {
  for (const each of databaseAndWalPaths(path)) rmSync(each, { force: true });
}
