/** Reads `.env` in each form in which editors and shells save it. */
import { readFileSync, statSync } from "node:fs";
import process from "node:process";
import { parseEnv } from "node:util";
import { detectTextEncoding } from "#base/decode-text";

/**
 * Sets the variables of a `.env` file, if there is one. Variables that are set already win. Unlike
 * `process.loadEnvFile`, it also reads a byte order mark, UTF-16 and CR line ends, where that
 * function loses variables in silence. Call it before the code that reads them.
 *
 * @throws Error if the file exists but is unreadable. It then sets no variable.
 */
export function loadEnv(path = ".env"): void {
  const stats = statSync(path, { throwIfNoEntry: false });
  // A folder of this name is usually a virtual environment of Python.
  if (stats === undefined || stats.isDirectory()) return;
  let variables: NodeJS.Dict<string>;
  try {
    variables = parseStrictly(readFileSync(path));
  } catch (cause) {
    throw new Error(`Cannot read ${path}: ${(cause as Error).message}`, { cause });
  }
  for (const [name, value] of Object.entries(variables)) process.env[name] ??= value;
}

/** Parses the text of a `.env` file. Node would join lines that end with CR alone. */
export function parseEnvText(text: string): NodeJS.Dict<string> {
  return parseEnv(text.replaceAll(/\r\n?/g, "\n"));
}

/** Its errors quote no value, since that may be a secret. Invalid bytes in comments do no harm. */
function parseStrictly(bytes: Uint8Array): NodeJS.Dict<string> {
  const text = new TextDecoder(detectTextEncoding(bytes)).decode(bytes);
  // PowerShell's `>>` appends UTF-16 to a file in UTF-8, and other shells do the reverse.
  const lostLine = bytes.at(-1) === 0x0a && !text.endsWith("\n");
  if (text.includes("\0") || lostLine) throw new Error("it mixes encodings; save it as UTF-8");
  // Files that were joined have a byte order mark at the start of each part.
  const variables = parseEnvText(text.replaceAll(/^\uFEFF/gm, ""));
  const [damaged] = Object.entries(variables).find(([, value]) => value?.includes("\uFFFD")) ?? [];
  if (damaged !== undefined) throw new Error(`${damaged} has invalid bytes; save it as UTF-8`);
  return variables;
}
