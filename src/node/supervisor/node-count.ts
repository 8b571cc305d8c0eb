import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { ClusterError } from "#base/cluster-error";
import type { StetConfiguration } from "#platform/config/index";

/** Which nodes of a machine there are. */
export interface NodeCounts {
  /** Nodes that may have data. */
  readonly present: number;
  /** Those behind this number were about to go. */
  readonly wanted: number;
}

/**
 * Remembers the nodes of this machine, in a file beside the folder of the first one: a start with
 * fewer cores has to know of the others, and must take no other folder for theirs.
 */
export class NodeCountFile {
  readonly #path: string;

  constructor({ baseFolder, folderName }: StetConfiguration["node"]) {
    this.#path = join(baseFolder, `${folderName}.nodes`);
  }

  /**
   * One node if there is no file.
   *
   * @throws ClusterError `DATA_DIRECTORY_MISMATCH` if it is damaged
   */
  read(): NodeCounts {
    try {
      const { present, wanted } = JSON.parse(readFileSync(this.#path, "utf8")) as NodeCounts;
      if (present >= 1 && wanted >= 1) return { present, wanted };
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "ENOENT") return { present: 1, wanted: 1 };
      if (code !== undefined) throw error;
    }
    const text =
      `The file "${this.#path}" is damaged. It says how many nodes have data here: for one node ` +
      'delete it, for two write {"present":2,"wanted":2}';
    throw new ClusterError("DATA_DIRECTORY_MISMATCH", text, { details: { file: this.#path } });
  }

  write(counts: NodeCounts): void {
    // A start that changes nothing needs no space on the disk.
    if (isDeepStrictEqual(counts, this.read())) return;
    mkdirSync(dirname(this.#path), { recursive: true });
    const draft = `${this.#path}.new`;
    writeFileSync(draft, `${JSON.stringify(counts)}\n`, { flush: true });
    renameSync(draft, this.#path);
  }
}
