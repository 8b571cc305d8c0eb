/** Real files on a disk that forgets what was not synced when the power fails. */
import { existsSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { dirname } from "node:path";

type Files = typeof import("node:fs/promises");

/** A name that a folder has got or changed, and how it was before. */
interface NamedEntry {
  readonly folder: string;
  undo(): void;
}

export class ForgetfulFiles {
  readonly #files: Files;
  /** Files with bytes that are not on the disk. */
  readonly #unsynced = new Set<string>();
  #entries: NamedEntry[] = [];

  constructor(files: Files) {
    this.#files = files;
  }

  /** The functions of `node:fs/promises`, as far as they make something that can be forgotten. */
  readonly functions = {
    open: async (path: string, flags: string, mode?: number): Promise<FileHandle> => {
      const isNew = !existsSync(path);
      const file = await this.#files.open(path, flags, mode);
      if (isNew) this.#named(path, () => rmSync(path, { force: true }));
      const writeFile = file.writeFile.bind(file);
      const sync = file.sync.bind(file);
      file.writeFile = async (...given) => {
        this.#unsynced.add(path);
        await writeFile(...given);
      };
      file.sync = async () => {
        await sync();
        this.#unsynced.delete(path);
        this.#entries = this.#entries.filter(({ folder }) => folder !== path);
      };
      return file;
    },
    mkdir: async (path: string): Promise<void> => {
      await this.#files.mkdir(path);
      this.#named(path, () => rmSync(path, { recursive: true, force: true }));
    },
    rename: async (from: string, to: string): Promise<void> => {
      const before = existsSync(to) ? readFileSync(to) : undefined;
      await this.#files.rename(from, to);
      if (this.#unsynced.delete(from)) this.#unsynced.add(to);
      else this.#unsynced.delete(to);
      this.#named(to, () =>
        before === undefined ? rmSync(to, { force: true }) : writeFileSync(to, before),
      );
    },
  };

  /** Leaves of the files what was synced. */
  failPower(): void {
    for (const path of this.#unsynced) if (existsSync(path)) truncateSync(path);
    for (const { undo } of this.#entries.toReversed()) undo();
    this.#unsynced.clear();
    this.#entries = [];
  }

  #named(path: string, undo: () => void): void {
    this.#entries.push({ folder: dirname(path), undo });
  }
}
