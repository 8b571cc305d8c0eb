import { existsSync, mkdirSync, readFileSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

/** Remembers files, so that `stet add` can say which have changed, and can restore them. */
export class FileSnapshot {
  /** The content is undefined for a file that did not exist. */
  readonly #contents: ReadonlyMap<string, Buffer | undefined>;
  readonly #newFolders: string[] = [];

  constructor(paths: readonly string[]) {
    this.#contents = new Map(paths.map((path) => [path, readIfThere(path)]));
  }

  /** Writes one of the files, unless it has this content. It creates the file's folder. */
  write(path: string, content: Buffer): void {
    const folder = mkdirSync(dirname(path), { recursive: true });
    if (folder !== undefined) this.#newFolders.push(folder);
    if (!readIfThere(path)?.equals(content)) writeFileSync(path, content);
  }

  listChanged(): string[] {
    return [...this.#contents].flatMap(([path, before]) => {
      const now = readIfThere(path);
      const isSame = before === undefined ? now === undefined : now?.equals(before);
      return isSame ? [] : [path];
    });
  }

  /** Restores what it can. Afterwards, `listChanged` returns the rest. */
  restore(): void {
    for (const path of this.listChanged()) {
      const before = this.#contents.get(path);
      attempt(() => (before === undefined ? rmSync(path) : writeFileSync(path, before)));
    }
    for (const folder of this.#newFolders) attempt(() => rmdirSync(folder));
  }
}

function readIfThere(path: string): Buffer | undefined {
  return existsSync(path) ? readFileSync(path) : undefined;
}

function attempt(change: () => void): void {
  try {
    change();
  } catch {
    // One file that cannot be written must not keep the others from being restored.
  }
}
