import { decodeText } from "#base/decode-text";
import { errorMessage } from "#base/error-message";
import { ConfigurationError } from "./configuration-error.ts";
import type { Setting } from "./layers.ts";
import type { ConfigurationNotice } from "./load.ts";

/** The text of a configuration file (undefined if it is empty or absent), and notices about it. */
export interface ConfigurationFile {
  readonly text: string | undefined;
  readonly notices: readonly ConfigurationNotice[];
}

/** The value to use when there is no configuration file. */
export const NO_CONFIGURATION_FILE: ConfigurationFile = { text: undefined, notices: [] };

/**
 * Matches a setting's `origin` if it is a flag or a `STET_` or `RESTATE_` variable, as opposed to a
 * variable that other programs share, such as HTTP_PROXY.
 */
const OWN_ORIGIN = /^flag |^environment variable (?:STET|RESTATE)_/;

/**
 * Reads the configuration file, and detects its text encoding.
 *
 * An empty file is refused: it may come from a failed save or template, and would start a new,
 * empty node instead of the configured one. If flags or variables also configure the server, an
 * empty file may be mounted on purpose, and causes only a warning.
 * @throws {ConfigurationError} if the file cannot be read, or cannot be decoded without guessing
 */
export function readConfigurationFile(
  path: string,
  sources: {
    readonly readFile: (path: string) => Uint8Array | string;
    readonly elsewhere: readonly Setting[];
  },
): ConfigurationFile {
  const text = readText(path, sources.readFile);
  if (!/^[\s\0]*$/.test(text)) return { text, notices: [] };
  const problem = `Configuration file "${path}" is empty`;
  if (sources.elsewhere.some(({ origin }) => OWN_ORIGIN.test(origin))) {
    const message = `${problem}: all settings that no variable or flag gives have their defaults`;
    return { text: undefined, notices: [{ level: "warn", key: "", message }] };
  }
  throw new ConfigurationError([
    `${problem}, and nothing is configured elsewhere. Restore it; if all defaults are wanted, ` +
      "leave it out, or write a comment into it",
  ]);
}

function readText(path: string, readFile: (path: string) => Uint8Array | string): string {
  try {
    const file = readFile(path);
    const text = typeof file === "string" ? file : decodeText(file);
    // Some editors still end lines with a lone CR, as old Macs did, which TOML does not allow.
    return text.replace(/\r(?!\n)/g, "\n");
  } catch (error) {
    const reason = errorMessage(error);
    throw new ConfigurationError([`Cannot read configuration file "${path}": ${reason}`]);
  }
}
