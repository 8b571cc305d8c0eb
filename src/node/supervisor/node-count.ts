import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { ClusterError } from "#base/cluster-error";
import type { StetConfiguration } from "#platform/config/index";

/** The node counts of a machine, as stored in `NodeCountFile`. */
export interface NodeCounts {
  /** The number of nodes that may have data. */
  readonly present: number;
  /** The number of nodes to keep. If it is below `present`, the others are still being removed. */
  readonly wanted: number;
}

/**
 * Stores the node counts of this machine in a file beside the first node's folder. A start with
 * fewer nodes needs it to find the surplus nodes, and to avoid mistaking other folders for theirs.
 */
export class NodeCountFile {
  readonly #path: string;

  constructor({ baseFolder, folderName }: StetConfiguration["node"]) {
    this.#path = join(baseFolder, `${folderName}.nodes`);
  }

  /**
   * Reads the counts. A missing file means one node.
   * @throws ClusterError `DATA_DIRECTORY_MISMATCH` if the file is damaged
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
    // Skip the write if the counts are unchanged, so that such a start needs no free disk space.
    if (isDeepStrictEqual(counts, this.read())) return;
    mkdirSync(dirname(this.#path), { recursive: true });
    const draft = `${this.#path}.new`;
    writeFileSync(draft, `${JSON.stringify(counts)}\n`, { flush: true });
    renameSync(draft, this.#path);
  }
}
