/** Stores the tokens from `stet login` in a file that only the user can read. */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";

/** A user's session at a cluster. */
export interface SavedLogin {
  readonly name: string;
  readonly token: string;
  /** An ISO 8601 timestamp. */
  readonly expires_at: string;
}

type Logins = Readonly<Record<string, SavedLogin>>;

const FILE = "stet-logins.json";

/** Returns the saved login for an admin API's address, unless it has expired. */
export function findLogin(folder: string, admin: string): SavedLogin | undefined {
  const login = read(folder)[nameOf(admin)];
  return Date.parse(login?.expires_at ?? "") > Date.now() ? login : undefined;
}

/**
 * Saves a login, or deletes it if `login` is undefined. Returns the path of the file.
 * @throws Error if the file cannot be written
 */
export function saveLogin(folder: string, admin: string, login: SavedLogin | undefined): string {
  const file = join(folder, FILE);
  const { [nameOf(admin)]: _before, ...others } = read(folder);
  const logins = login === undefined ? others : { ...others, [nameOf(admin)]: login };
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  // Write a new file and rename it, so that the file gets mode 0600. Overwriting would keep the old
  // file's permissions.
  const unfinished = `${file}.${process.pid}`;
  writeFileSync(unfinished, `${JSON.stringify(logins, undefined, 2)}\n`, { mode: 0o600 });
  renameSync(unfinished, file);
  return file;
}

function read(folder: string): Logins {
  try {
    const text = readFileSync(join(folder, FILE), "utf8");
    return JSON.parse(text) as Logins;
  } catch {
    // The file is missing or damaged, so the user has to sign in again.
    return {};
  }
}

function nameOf(admin: string): string {
  return admin.replace(/\/+$/, "");
}
