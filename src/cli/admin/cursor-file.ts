/** The file in which `stet change-feed follow` keeps its cursor between runs. */

import { fstatSync, fsyncSync, renameSync, statSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import process from "node:process";
import { syncDirectory } from "#async/sync-directory";
import { decodeText } from "#base/decode-text";
import { connectionFailureReason, OperatorError, usageError } from "../operator/operator-error.ts";
import { type InputLimit, readFileOrStdin } from "../read-input.ts";

const LIMIT: InputLimit = { mibMax: 1, advice: "Check that it is the cursor file" };
const CURSOR = /^[\w-]+$/;
/**
 * Matches a cursor file without content. It may hold zeros, which some file systems leave after a
 * power loss.
 */
const BLANK = /^[\s\0]*$/;
const ADVICE =
  "Restore the file, or delete it and say where to continue: --from oldest repeats all kept " +
  "changes, and --from now skips them";

/**
 * Returns the cursor in the file, or undefined if the command should start at `from`.
 *
 * An empty file may be new (for example from `mktemp`), or may have lost its cursor, so it gets a
 * warning. A file with zeros has surely lost it, and starting at `now` would skip changes.
 * @throws OperatorError if the file is damaged
 */
export async function readCursorFile(
  path: string,
  from: string,
  warn: (text: string) => void,
): Promise<string | undefined> {
  // Resolve the path, so that a file named `-` is not mistaken for the standard input.
  const file = resolve(path);
  if (isMissing(file)) return undefined;
  const text = textOf(path, await readFileOrStdin(file, LIMIT));
  if (CURSOR.test(text)) return text;
  if (!BLANK.test(text) || (from === "now" && text !== "")) throw damagedCursorError(path);
  const risk =
    from === "now"
      ? "so earlier changes are skipped. If it has lost a cursor, delete it and use --from oldest"
      : "so changes may repeat";
  warn(`The cursor file "${path}" is empty: beginning at ${from}, ${risk}`);
  return undefined;
}

/** Builds the error for a file that holds no valid cursor. */
export function damagedCursorError(path: string): OperatorError {
  const text =
    `The cursor file "${path}" holds no whole cursor, ` +
    "so it is not known which changes were read";
  return new OperatorError("USAGE", text, { exitCode: 2, advice: ADVICE });
}

/** Replaces the cursor durably, after flushing the changes before it to the standard output. */
export async function saveCursorFile(path: string, cursor: string): Promise<void> {
  const failure = await new Promise((resolve) => process.stdout.write("", resolve));
  if (failure) throw failure;
  // If the output is a file, sync it first. Otherwise a power loss could keep the new cursor but
  // lose the changes before it.
  if (fstatSync(process.stdout.fd).isFile()) fsyncSync(process.stdout.fd);
  try {
    writeFileSync(`${path}.new`, `${cursor}\n`, { flush: true });
    renameSync(`${path}.new`, path);
    // The user may lack permission to open the folder, and some file systems cannot sync folders.
    syncDirectory(dirname(path), ["EACCES", "EINVAL", "ENOTSUP", "EPERM"]);
  } catch (error) {
    throw usageError(`Cannot write ${path}: ${connectionFailureReason(error)}`);
  }
}

function isMissing(file: string): boolean {
  try {
    statSync(file);
    return false;
  } catch (error) {
    return codeOf(error) === "ENOENT";
  }
}

function codeOf(error: unknown): string {
  return String((error as NodeJS.ErrnoException).code);
}

function textOf(path: string, bytes: Buffer): string {
  try {
    return decodeText(bytes).trim();
  } catch {
    throw damagedCursorError(path);
  }
}
