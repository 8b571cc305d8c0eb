/** Reads the profiles in `~/.aws/config` and `~/.aws/credentials`. */
import { join } from "node:path";
import type { CredentialDependencies } from "./aws-host.ts";

/** The settings of a profile, by lower-case name. Empty values are left out. */
export type Profile = ReadonlyMap<string, string>;

export interface Profiles {
  readonly byName: ReadonlyMap<string, Profile>;
  /** The paths of the two files, for error messages. */
  readonly filePaths: string;
}

/** Reads both files. The credentials file takes precedence over the config file. */
export function readProfiles(
  host: Pick<CredentialDependencies, "environment" | "readFile">,
): Profiles {
  const { environment } = host;
  const pathOf = (variable: string, name: string) => {
    const home = environment["HOME"] ?? "";
    return environment[variable]?.replace(/^~(?=\/)/, () => home) || join(home, ".aws", name);
  };
  const configPath = pathOf("AWS_CONFIG_FILE", "config");
  const credentialsPath = pathOf("AWS_SHARED_CREDENTIALS_FILE", "credentials");
  const byName = new Map<string, Profile>();
  const add = (name: string, values: Profile) =>
    byName.set(name, new Map([...(byName.get(name) ?? []), ...values]));
  const config = readSections(host.readFile(configPath) ?? "");
  const plainDefault = config.get("default");
  if (plainDefault !== undefined) add("default", plainDefault);
  for (const [section, values] of config) {
    const name = /^profile (["']?)(.+)\1$/.exec(section)?.[2];
    if (name !== undefined) add(name, values);
  }
  for (const [name, values] of readSections(host.readFile(credentialsPath) ?? "")) {
    add(name, values);
  }
  return { byName, filePaths: `${configPath} or ${credentialsPath}` };
}

/**
 * Parses the `name = value` lines of each section. Comments begin with `#` or `;`, at the start of
 * a line or after whitespace. Lines indented below a name without a value, as in `s3 =`, concern
 * only one service and are skipped.
 */
function readSections(text: string): ReadonlyMap<string, Profile> {
  const sections = new Map<string, Map<string, string>>();
  let values = new Map<string, string>();
  let blockIndent = Infinity;
  for (const written of text.split(/\r\n?|\n/)) {
    const line = written.replace(/(^|\s)[#;].*$/, "").trim();
    const indent = written.length - written.trimStart().length;
    const section = /^\[([^\]]*)\]/.exec(line)?.[1]?.trim().replace(/\s+/g, " ");
    if (section !== undefined) {
      values = sections.get(section) ?? new Map();
      sections.set(section, values);
      blockIndent = Infinity;
    }
    const [, name, value = ""] = /^(\w+)\s*[=:]\s*(.*)$/.exec(line) ?? [];
    if (name === undefined || indent > blockIndent) continue;
    blockIndent = value === "" ? indent : Infinity;
    const key = name.toLowerCase();
    // Strip the shell quotes with which keys are often pasted. Only a command needs its quotes.
    const plain = key === "credential_process" ? value : value.replace(/^(["'])(.*)\1$/, "$2");
    if (plain !== "") values.set(key, plain);
  }
  return sections;
}
