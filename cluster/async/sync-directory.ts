import { closeSync, fsyncSync, openSync } from "node:fs";

/**
 * Makes a directory's entries durable, such as a file that was just created or renamed. It blocks.
 * @param ignoredCodes error codes, such as `EACCES`, with which it silently skips the sync
 */
export function syncDirectory(path: string, ignoredCodes: readonly string[] = []): void {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, "r");
    fsyncSync(descriptor);
  } catch (error) {
    if (!ignoredCodes.includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}
