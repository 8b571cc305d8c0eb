import { existsSync, statSync } from "node:fs";
import { dirname } from "node:path";

/**
 * Whether a file may be there. A file in a folder that the process may not enter counts: a node
 * whose certificate another user has created must fail to read it, and not start without TLS.
 */
export function hasFile(path: string): boolean {
  try {
    statSync(path);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EACCES" && existsSync(dirname(path));
  }
}
