import { hasCode } from "#core/errors/index";
import type { StoredLatest } from "./read-snapshots.ts";
import {
  type ExportedImage,
  SnapshotArchive,
  type SnapshotArchiveOptions,
} from "./snapshot-archive.ts";
import type { LatestSnapshot } from "./snapshot-format.ts";
import type { SnapshotHome } from "./snapshot-home.ts";

export type Archive = Pick<SnapshotArchive, "location" | "latest" | "write">;

/**
 * The snapshot archive in this cluster's folder. It resolves the folder for each export, which then
 * stays in that folder.
 */
export class ClusterArchive implements Archive {
  readonly #home: SnapshotHome;
  readonly #options: Omit<SnapshotArchiveOptions, "store" | "isStillOwn">;

  constructor(home: SnapshotHome, options: Omit<SnapshotArchiveOptions, "store" | "isStillOwn">) {
    this.#home = home;
    this.#options = options;
  }

  get location(): string {
    return this.#home.location;
  }

  latest(partitionId: number): Promise<StoredLatest | undefined> {
    return this.#leavingOthers(async () => {
      const archive = await this.#open("find");
      return archive.latest(partitionId);
    });
  }

  write(image: ExportedImage): Promise<LatestSnapshot> {
    return this.#leavingOthers(async () => {
      const archive = await this.#open("claim");
      return archive.write(image);
    });
  }

  async #open(how: "find" | "claim"): Promise<SnapshotArchive> {
    const store = await this.#home[how]();
    const isStillOwn = () => this.#home.isStill(store);
    return new SnapshotArchive({ ...this.#options, store, isStillOwn });
  }

  /**
   * Retries in another folder if another cluster has taken over this one, as earlier versions did.
   */
  async #leavingOthers<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      if (!hasCode(error, "SNAPSHOT_MISMATCH")) throw error;
      this.#home.forget();
      return work();
    }
  }
}
