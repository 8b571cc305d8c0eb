/**
 * Sets up backups and the log archive on a node. A node loads this module only if it has a backup
 * destination.
 */

import type { NodeSnapshotsOptions } from "#backup/snapshots/node-snapshots";
import type { Cluster } from "#cluster";
import type { BackupStatus } from "#core/api-types/backups";
import type { CopyStatusByLocation } from "#platform/documents/document-copies";
import type { LatestBackedUpDocumentName } from "#platform/documents/document-table";
import { openConfiguredStore } from "#platform/object-store/configured-store";
import type { ObjectStore } from "#platform/object-store/object-store";
import type { PartitionHost } from "#runtime/partition/index";
import {
  BackupNode,
  checkBackupsHaveDocument,
  clusterBackupFolder,
  findFoldersWithKeys,
} from "./index.ts";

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
    this.#root = openConfiguredStore(options, {
      destination,
      isReadOnly: false,
      section: "backup",
    });
  }

  /**
   * The cluster's backup status, which may be a few seconds old. Undefined while the node starts.
   */
  get status(): BackupStatus | undefined {
    return this.#node?.status;
  }

  /**
   * Returns the index up to which a partition's log may be compacted, or undefined if backups set
   * no limit.
   */
  archivedIndex(partitionId: number): number | undefined {
    return this.#node?.archivedIndex(partitionId);
  }

  /**
   * True if a partition that this node leads may drop a replica, and that replica's log with it.
   */
  mayShrink(partitionId: number, change: string): boolean {
    const isArchived = this.#options.configuration.backup.archiveIntervalMs !== undefined;
    return this.#node?.mayShrink(partitionId, change) ?? !isArchived;
  }

  get location(): string {
    return this.#root.location;
  }

  /** Checks in the store whether the backups have the latest change of a document. */
  checkCopies(cluster: Cluster, name: LatestBackedUpDocumentName): Promise<CopyStatusByLocation> {
    const backupLocation = { root: this.#root, origin: this.#originOf(cluster) };
    return checkBackupsHaveDocument(backupLocation, cluster.metadata, name);
  }

  findKeyHolders(
    cluster: Cluster,
    onListed: (locations: readonly string[]) => void,
  ): Promise<readonly string[]> {
    return findFoldersWithKeys(
      { root: this.#root, origin: this.#originOf(cluster) },
      cluster.metadata,
      onListed,
    );
  }

  start(cluster: Cluster, partitions: PartitionHost): void {
    const { configuration, version = "unknown" } = this.#options;
    const origin = this.#originOf(cluster);
    this.#node = new BackupNode({
      ...this.#options,
      root: this.#root,
      store: clusterBackupFolder(this.#root, origin.clusterFingerprint),
      settings: configuration.backup,
      origin,
      build: version,
      cluster,
      partitions,
    });
    this.#node.start();
  }

  /**
   * Stops all backup work on this node, including a running backup, and closes the object store.
   */
  async close(): Promise<void> {
    await this.#node?.close();
    this.#root.close();
    await this.#node?.whenIdle();
  }

  #originOf({ membership }: Cluster) {
    const { clusterName } = this.#options.configuration.node;
    return { clusterName, clusterFingerprint: membership.clusterFingerprint.toString() };
  }
}
