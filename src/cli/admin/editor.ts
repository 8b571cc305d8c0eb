import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { decodeText, TextEncodingError } from "#base/decode-text";
import type { ErrorCode } from "#core/errors/index";
import { OperatorError, toCommandFailure, usageError } from "../operator/operator-error.ts";
import type { EnvironmentVariables } from "./admin-address.ts";

const FALLBACK = "vi";

export interface EditTextOptions<T> {
  readonly text: string;
  /** File extension, from which the editor detects the language. */
  readonly extension: string;
  /** Processes the edited text. If this fails, the file is kept so that the edits are not lost. */
  use(edited: string): Promise<T>;
}

/**
 * Opens a text in the user's editor.
 * @throws OperatorError if the editor exits with an error, which is how the user cancels
 */
export async function editText<T>(
  { text, extension, use }: EditTextOptions<T>,
  variables: EnvironmentVariables,
): Promise<T> {
  const { VISUAL: visual, EDITOR: editor, RESTATE_EDITOR: other } = variables;
  const command = visual || editor || other || FALLBACK;
  const folder = await mkdtemp(join(tmpdir(), "stet-edit-"));
  const file = join(folder, `edit.${extension}`);
  let isKept = false;
  try {
    await writeFile(file, text, { mode: 0o600 });
    // Use a shell, since the editor variable may include flags, such as `code --wait`.
    const child = spawn("sh", ["-c", `${command} "$1"`, "sh", file], { stdio: "inherit" });
    const [code] = (await once(child, "exit")) as [number | null];
    if (code !== 0) {
      throw new OperatorError("CANCELLED", `The editor "${command}" ended with ${code}`);
    }
    try {
      return await use(decodeText(await readFile(file)));
    } catch (error) {
      if (error instanceof OperatorError && error.code === "CANCELLED") throw error;
      isKept = true;
      throw keptIn(file, error);
    }
  } finally {
    if (!isKept) await rm(folder, { recursive: true, force: true });
  }
}

function keptIn(file: string, error: unknown): OperatorError {
  const cause = error instanceof TextEncodingError ? usageError(error.message) : error;
  const { code, message, hint = "", exitCode } = toCommandFailure(cause);
  const text = `${message}\nWhat you wrote is kept in ${file}`;
  return new OperatorError(code as ErrorCode, text, { exitCode, advice: hint });
}
