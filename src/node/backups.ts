/** Connects backups, and the archive of the log, to a node. */
import type { Cluster } from "#cluster";
import type { PartitionHost } from "#partition";
import { BackupNode, type BackupStatus, CLUSTERS_FOLDER } from "../backups/index.ts";
import { FolderStore, type ObjectStore } from "../snapshots/index.ts";
import { openStore } from "./object-stores.ts";
import type { NodeSnapshotsOptions } from "./snapshots.ts";

export interface NodeBackupsOptions extends NodeSnapshotsOptions {
  readonly version?: string | undefined;
  busyShare(): number;
}

export class NodeBackups {
  readonly #options: NodeBackupsOptions;
  readonly #root: ObjectStore;
  #node: BackupNode | undefined;

  /** @throws ServerError `OBJECT_STORE_REFUSED`, `INVALID_ARGUMENT` */
  constructor(options: NodeBackupsOptions, destination: string) {
    this.#options = options;
    this.#root = openStore(options, { destination, isReadOnly: false, section: "backup" });
  }

  /** As of a few seconds ago; undefined while the node starts. */
  get status(): BackupStatus | undefined {
    return this.#node?.status;
  }

  /** Index up to which the log of a partition may be cut; undefined if backups have no say. */
  archivedIndex(partitionId: number): number | undefined {
    return this.#node?.archivedIndex(partitionId);
  }

  start(cluster: Cluster, partitions: PartitionHost): void {
    const { configuration, version = "unknown" } = this.#options;
    const clusterFingerprint = cluster.membership.clusterFingerprint.toString();
    this.#node = new BackupNode({
      ...this.#options,
      store: new FolderStore(this.#root, `${CLUSTERS_FOLDER}/${clusterFingerprint}`),
      settings: configuration.backup,
      origin: { clusterName: configuration.node.clusterName, clusterFingerprint },
      build: version,
      cluster,
      partitions,
    });
    this.#node.start();
  }

  /** Gives up what is under way. */
  async close(): Promise<void> {
    await this.#node?.close();
    this.#root.close();
    await this.#node?.whenIdle();
  }
}
