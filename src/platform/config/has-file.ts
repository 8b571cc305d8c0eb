import { existsSync, statSync } from "node:fs";
import { dirname } from "node:path";

/**
 * Whether a file exists or may exist. It returns true if the process may not enter the file's
 * folder: a node whose certificate another user created must fail to read it, rather than start
 * without TLS.
 */
export function fileMayExist(path: string): boolean {
  try {
    statSync(path);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EACCES" && existsSync(dirname(path));
  }
}
