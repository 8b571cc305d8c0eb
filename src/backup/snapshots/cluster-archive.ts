import { hasCode } from "#core/errors/index";
import type { ClusterSnapshotFolder } from "./cluster-snapshot-folder.ts";
import type { StoredLatestSnapshot } from "./read-snapshots.ts";
import {
  type ExportedImage,
  SnapshotArchive,
  type SnapshotArchiveOptions,
} from "./snapshot-archive.ts";
import type { LatestSnapshot } from "./snapshot-format.ts";

export type SnapshotExportTarget = Pick<SnapshotArchive, "location" | "latest" | "write">;

/**
 * The snapshot archive in this cluster's folder. It resolves the folder for each export, which then
 * stays in that folder.
 */
export class ClusterSnapshotArchive implements SnapshotExportTarget {
  readonly #folder: ClusterSnapshotFolder;
  readonly #options: Omit<SnapshotArchiveOptions, "store" | "isStillOwn">;

  constructor(
    folder: ClusterSnapshotFolder,
    options: Omit<SnapshotArchiveOptions, "store" | "isStillOwn">,
  ) {
    this.#folder = folder;
    this.#options = options;
  }

  get location(): string {
    return this.#folder.location;
  }

  latest(partitionId: number): Promise<StoredLatestSnapshot | undefined> {
    return this.#retryInOtherFolder(async () => {
      const archive = await this.#open("find");
      return archive.latest(partitionId);
    });
  }

  write(image: ExportedImage): Promise<LatestSnapshot> {
    return this.#retryInOtherFolder(async () => {
      const archive = await this.#open("claim");
      return archive.write(image);
    });
  }

  async #open(how: "find" | "claim"): Promise<SnapshotArchive> {
    const store = await this.#folder[how]();
    const isStillOwn = () => this.#folder.isStill(store);
    return new SnapshotArchive({ ...this.#options, store, isStillOwn });
  }

  /**
   * Runs `work`, and retries it in a new folder if another cluster has taken over the current
   * folder. Only clusters that run earlier versions of Stet take over folders.
   */
  async #retryInOtherFolder<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      if (!hasCode(error, "SNAPSHOT_MISMATCH")) throw error;
      this.#folder.forget();
      return work();
    }
  }
}
