/** The files of a project that configure the node of `stet dev`, and open its admin API. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const STATE_FOLDER = ".stet";
export const DATA_FOLDER = `${STATE_FOLDER}/dev`;
/** It is not `stet.toml`, since a project may keep its production settings under that name. */
const SETTINGS_FILE = "stet.dev.toml";
/** It lies beside the node's data, so that both are deleted together. */
const ADMIN_TOKEN_FILE = `${DATA_FOLDER}/admin-token`;

type Environment = Readonly<Record<string, string | undefined>>;

/** Returns the project's settings file, unless it has none or a variable names another. */
export function findSettingsFile(folder: string, environment: Environment): string | undefined {
  const path = join(folder, SETTINGS_FILE);
  const isNamed = (environment["STET_CONFIG"] ?? environment["RESTATE_CONFIG"]) !== undefined;
  return !isNamed && existsSync(path) ? path : undefined;
}

/**
 * Returns the token for `stet dev`'s own requests. Read it for each request, since the first token
 * protects the admin API while the node runs.
 */
export function readAdminToken(folder: string, environment: Environment): string | undefined {
  const path = join(folder, ADMIN_TOKEN_FILE);
  const token = existsSync(path) ? readFileSync(path, "utf8") : environment["RESTATE_AUTH_TOKEN"];
  return token?.trim() || undefined;
}
