import { createHash, randomBytes } from "node:crypto";
import { type FileHandle, mkdir, open, readdir, rename, rm, rmdir, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { ServerError } from "#core/errors/index";
import {
  escapeUrlPath,
  LISTED_OBJECTS_MAX,
  type ObjectEntry,
  type ObjectStore,
  objectChangedError,
  objectTooLargeError,
  type PutOptions,
  type StoredObject,
} from "./object-store.ts";

/** A lock older than this is assumed to belong to a process that died while holding it. */
const LOCK_AGE_MS_MAX = 30_000;

/**
 * Stores objects as files in a directory, which several nodes may have mounted.
 *
 * A file is renamed to its key only once it is complete and durable. A conditional write holds a
 * lock file, so that two concurrent writes cannot both succeed. A writer that finds the lock held
 * gets `OBJECT_CHANGED`.
 */
export class DirectoryStore implements ObjectStore {
  readonly location: string;
  readonly #root: string;

  /** @param root absolute path; created with the first write */
  constructor(root: string) {
    this.#root = root;
    this.location = `file://${escapeUrlPath(root)}`;
  }

  async put(key: string, bytes: Uint8Array, options: PutOptions = {}): Promise<string> {
    const path = this.#pathOf(key);
    return this.#guard("write", key, async () => {
      await makeFolder(dirname(path));
      if (options.replaces === undefined) await writeDurably(path, bytes);
      else await this.#replace(key, bytes, options.replaces.version);
      return options.sha256 ?? versionOf(bytes);
    });
  }

  async get(key: string, bytesMax: number): Promise<StoredObject | undefined> {
    const bytes = await this.#guard("read", key, () => readFile(this.#pathOf(key), key, bytesMax));
    if (bytes === undefined) return undefined;
    return {
      bytes,
      // Compute the version, a hash of the bytes, lazily: readers of large objects never need it.
      get version() {
        return versionOf(bytes);
      },
    };
  }

  async list(prefix: string): Promise<readonly ObjectEntry[]> {
    const folder = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    return this.#guard("list", prefix, async () => {
      const entries: ObjectEntry[] = [];
      const top = folder === "" ? this.#root : this.#pathOf(folder.slice(0, -1));
      await collect(top, { folder, prefix }, entries);
      return entries.sort((left, right) => (left.key < right.key ? -1 : 1));
    });
  }

  async listFolders(folder: string): Promise<readonly string[]> {
    return this.#guard("list", folder, async () => {
      const path = this.#pathOf(folder);
      const entries = await readdir(path, { withFileTypes: true }).catch(emptyIfMissing);
      const folders = entries.filter((entry) => entry.isDirectory() && !entry.name.startsWith("."));
      return folders.map(({ name }) => name).sort();
    });
  }

  async delete(key: string): Promise<void> {
    const path = this.#pathOf(key);
    await this.#guard("delete", key, async () => {
      await rm(path, { force: true });
      // Remove the folder if it is empty now. Otherwise `rmdir` fails, which is ignored.
      await rmdir(dirname(path)).catch(() => undefined);
    });
  }

  close(): void {
    // No resource stays open between calls.
  }

  async #replace(key: string, bytes: Uint8Array, version: string | undefined): Promise<void> {
    const path = this.#pathOf(key);
    const lock = `${dirname(path)}/.lock`;
    if (!(await takeLock(lock))) throw objectChangedError(key);
    try {
      const before = await readFile(path, key, Number.POSITIVE_INFINITY);
      if ((before && versionOf(before)) !== version) throw objectChangedError(key);
      await writeDurably(path, bytes);
    } finally {
      await rm(lock, { force: true });
    }
  }

  #pathOf(key: string): string {
    const names = key.split("/");
    if (names.some((name) => name === "" || name.startsWith("."))) {
      throw new ServerError("OBJECT_STORE_REFUSED", `The key "${key}" names no object`, {
        details: { location: this.location, key },
      });
    }
    return join(this.#root, ...names);
  }

  async #guard<T>(action: string, key: string, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      if (error instanceof ServerError) throw error;
      const reason = (error as Error).message;
      const message = `Could not ${action} "${key}" in ${this.location}: ${reason}`;
      throw new ServerError("OBJECT_STORE_UNAVAILABLE", message, {
        details: { location: this.location, key },
        cause: error,
      });
    }
  }
}

/**
 * Recursively adds the files under `path` whose keys begin with `prefix`. `folder` is the key
 * prefix that corresponds to `path`.
 */
async function collect(
  path: string,
  { folder, prefix }: { readonly folder: string; readonly prefix: string },
  entries: ObjectEntry[],
): Promise<void> {
  const names = await readdir(path, { withFileTypes: true }).catch(emptyIfMissing);
  for (const name of names) {
    const key = folder + name.name;
    // Skip temporary files and locks, whose names begin with a dot.
    if (name.name.startsWith(".") || !key.startsWith(prefix)) continue;
    const inner = join(path, name.name);
    if (name.isDirectory()) await collect(inner, { folder: `${key}/`, prefix }, entries);
    // The file may have been deleted since the listing.
    else await stat(inner).then(({ size }) => entries.push({ key, bytes: size }), emptyIfMissing);
    if (entries.length > LISTED_OBJECTS_MAX) throw new Error("there are too many objects");
  }
}

async function readFile(
  path: string,
  key: string,
  bytesMax: number,
): Promise<Uint8Array | undefined> {
  let file: FileHandle;
  try {
    file = await open(path, "r");
  } catch (error) {
    return emptyIfMissing(error)[0];
  }
  try {
    const { size } = await file.stat();
    if (size > bytesMax) throw objectTooLargeError(key, bytesMax);
    return await file.readFile();
  } finally {
    await file.close();
  }
}

async function writeDurably(path: string, bytes: Uint8Array): Promise<void> {
  const draft = join(dirname(path), `.${randomBytes(8).toString("hex")}.draft`);
  try {
    const file = await open(draft, "wx", 0o600);
    try {
      await file.writeFile(bytes);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(draft, path);
  } catch (error) {
    await rm(draft, { force: true });
    throw error;
  }
  await syncFolder(dirname(path));
}

/**
 * Creates a folder and its parents durably. Node's recursive `mkdir` is not used, since it loops
 * forever if a parent exists but accepts no entries, as in `/proc` or a removed folder.
 */
async function makeFolder(path: string, makesParent = true): Promise<void> {
  try {
    await mkdir(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EEXIST") return;
    if (code !== "ENOENT" || !makesParent) throw error;
    await makeFolder(dirname(path));
    return await makeFolder(path, false);
  }
  await syncFolder(dirname(path));
}

async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, "r");
  try {
    await folder.sync();
  } finally {
    await folder.close();
  }
}

async function takeLock(path: string): Promise<boolean> {
  if (await createLock(path)) return true;
  const held = await stat(path).catch(() => undefined);
  if (held === undefined) return false;
  const ageMs = (await folderTimeMs(dirname(path))) - held.mtimeMs;
  if (ageMs <= LOCK_AGE_MS_MAX) return false;
  await rm(path, { force: true });
  return createLock(path);
}

/**
 * Reads the current time of the folder's file system. On a network mount, that is another machine's
 * clock.
 */
async function folderTimeMs(folder: string): Promise<number> {
  const path = join(folder, `.${randomBytes(8).toString("hex")}.clock`);
  const file = await open(path, "wx", 0o600);
  try {
    return (await file.stat()).mtimeMs;
  } finally {
    await file.close();
    await rm(path, { force: true });
  }
}

async function createLock(path: string): Promise<boolean> {
  try {
    await (await open(path, "wx", 0o600)).close();
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw error;
  }
}

function emptyIfMissing(error: unknown): never[] {
  if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
  throw error;
}

function versionOf(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}
