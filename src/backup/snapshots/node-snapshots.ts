/**
 * Sets up the export of snapshots on a node. A node loads this module only if it has a snapshot
 * destination.
 */

import type { Clock, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { Cluster } from "#cluster";
import type { Conditions } from "#core/conditions/condition-table";
import type { openRocksDbEngine } from "#engine";
import type { StetConfiguration } from "#platform/config/index";
import type { CopyStatusByLocation } from "#platform/documents/document-copies";
import {
  type ConfiguredStoreDependencies,
  openConfiguredStore,
} from "#platform/object-store/configured-store";
import type { ObjectStore } from "#platform/object-store/object-store";
import type { Metrics } from "#platform/telemetry/index";
import { quantilesOf } from "#platform/telemetry/quantiles";
import type { PartitionHost } from "#runtime/partition/index";
import {
  type ArchiveIdentity,
  ClusterFileWriter,
  ClusterSnapshotArchive,
  ClusterSnapshotFolder,
  type ExportedPartition,
  HeartbeatFileWriter,
  ORIGIN_DOCUMENT,
  reportSnapshotConditions,
  SharedSnapshotFolderCheck,
  SnapshotExporter,
  type SnapshotMetrics,
  SnapshotServices,
} from "./index.ts";

/** The disk on which a restore keeps temporary engines. */
export interface ScratchDisk {
  readonly openEngine: typeof openRocksDbEngine;
  /** Does nothing if the folder is missing. */
  remove(folder: string): void;
}

/** The settings and dependencies that snapshots, backups and restores get from the node. */
export interface NodeSnapshotsOptions {
  readonly configuration: StetConfiguration;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly mayAskInstance?: boolean;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly conditions: Conditions;
  readonly world: ConfiguredStoreDependencies["world"] & { readonly scratch?: ScratchDisk };
  /** Aborts when the node is to stop. */
  readonly signal?: AbortSignal | undefined;
  /** True while the cluster is paused: the node then exports only on request. */
  isPaused(): boolean;
  /** Rejects if the cluster must not be copied even on request. */
  requireRestorable(metadata: Cluster["metadata"]): Promise<void>;
}

/** Exports the partitions that a node leads. */
export class NodeSnapshots {
  readonly #options: NodeSnapshotsOptions;
  readonly #store: ObjectStore;
  readonly #metrics: SnapshotMetrics;
  #exporter: SnapshotExporter | undefined;
  #documents:
    | { readonly snapshotFolder: ClusterSnapshotFolder; readonly documents: ClusterFileWriter }
    | undefined;
  #folders: SharedSnapshotFolderCheck | undefined;
  #heartbeat: HeartbeatFileWriter | undefined;

  /** @throws ServerError `OBJECT_STORE_REFUSED`, `INVALID_ARGUMENT` */
  constructor(options: NodeSnapshotsOptions, destination: string) {
    this.#options = options;
    this.#metrics = options.metrics.snapshots;
    this.#store = openConfiguredStore(options, {
      destination,
      isReadOnly: false,
      section: "snapshots",
    });
  }

  /**
   * Returns the log index of the partition's oldest retained snapshot, or 0 if there is none.
   * Returns undefined unless snapshots are automatic.
   */
  archivedIndex(partitionId: number): number | undefined {
    return this.#exporter?.isAutomatic ? this.#exporter.archivedIndex(partitionId) : undefined;
  }

  get location(): string {
    return this.#store.location;
  }

  /** Checks whether the snapshots have the last change of a document, and writes it if not. */
  async checkCopies(cluster: Cluster, name: string): Promise<CopyStatusByLocation> {
    if (this.#documents === undefined) throw new Error("The node is starting");
    const { snapshotFolder, documents } = this.#documents;
    const store = await snapshotFolder.owned();
    if (store === undefined) return new Map();
    await cluster.metadata.getLatest(name);
    const isThere = await documents.isIn(store, name);
    if (!isThere) await documents.write(snapshotFolder, true);
    return new Map([[store.location, isThere ? undefined : "the change is being written"]]);
  }

  /**
   * Starts to export the partitions that this node leads, and to serve operators' requests.
   * @param neededAfter returns the index after which backups need a partition's log, if they do
   */
  async start(
    cluster: Cluster,
    host: PartitionHost,
    neededAfter: (partitionId: number) => number | undefined,
  ): Promise<void> {
    const root = this.#store;
    const { configuration, clock, scheduler, random, logger, isPaused } = this.#options;
    const { snapshots } = configuration;
    const identity = await this.#identityIn(cluster);
    const { clusterFingerprint } = identity;
    const { metadata, table } = cluster;
    const partitionCount = table.count;
    const nowMs = () => clock.nowMs();
    const documents = new ClusterFileWriter({ identity, metadata, partitionCount, nowMs });
    const snapshotFolder = new ClusterSnapshotFolder({
      root,
      clusterFingerprint,
      partitionCount,
      clock,
      random,
      logger,
      documents: () => documents.encode(),
    });
    this.#documents = { snapshotFolder, documents };
    const leadsFirstPartition = () => host.processor(0)?.isLeader === true;
    const heartbeat = new HeartbeatFileWriter({
      clock,
      scheduler,
      folder: () => snapshotFolder.owned(),
      isWriting: leadsFirstPartition,
    });
    this.#heartbeat = heartbeat;
    const saveDocuments = async () => {
      await documents.write(snapshotFolder);
      await heartbeat.announce();
    };
    const options = { identity, retainedCount: snapshots.retainedCount, clock, random, logger };
    const archive = new ClusterSnapshotArchive(snapshotFolder, options);
    const exporter = new SnapshotExporter({
      archive,
      triggers: {
        intervalMs: snapshots.snapshotIntervalMs,
        records: snapshots.snapshotIntervalRecords,
      },
      concurrencyMax: snapshots.exportConcurrencyMax,
      partitions: () => exportedPartitions(cluster, host),
      saveDocuments,
      isPaused,
      clock,
      scheduler,
      random,
      logger,
      metrics: this.#metrics,
    });
    this.#exporter = exporter;
    this.#options.metrics.snapshots.age.from(() => quantilesOf(exporter.agesSeconds()));
    new SnapshotServices({
      nodeId: cluster.membership.self.nodeId,
      calls: cluster.calls,
      exporter,
      archive,
      scheduler,
      partitionIds: () => host.allPartitionIds,
      nodesOf: (id) => cluster.table.holdersOf(id),
      appliedIndex: (id) => host.processor(id)?.appliedIndex ?? 0,
      saveDocuments: () => this.#options.requireRestorable(metadata).then(saveDocuments),
      trimLog: (id, index) => host.cutLog(id, Math.min(index, neededAfter(id) ?? index)),
    }).register();
    exporter.start();
    this.#folders = new SharedSnapshotFolderCheck({
      calls: cluster.calls,
      scheduler,
      folder: () => snapshotFolder.find(),
      otherNodes: () => otherHolders(cluster),
      isAsking: leadsFirstPartition,
    });
    this.#folders.start();
    heartbeat.start();
  }

  /** Cancels the exports that are running. */
  async close(): Promise<void> {
    this.#folders?.close();
    await this.#heartbeat?.close();
    this.#store.close();
    await this.#exporter?.close();
  }

  async #identityIn({ metadata, membership }: Cluster): Promise<ArchiveIdentity> {
    const { clusterName, nodeName } = this.#options.configuration.node;
    const origin = await metadata.get(ORIGIN_DOCUMENT);
    const restoredFrom = origin && BigInt(new TextDecoder().decode(origin.contents));
    const { clusterFingerprint } = membership;
    return { clusterName, clusterFingerprint, restoredFrom, nodeName };
  }

  reportConditions(): void {
    reportSnapshotConditions(this.#options.conditions, {
      problems: this.#exporter?.problems() ?? [],
      strays: this.#folders?.strays ?? [],
    });
  }
}

/** Returns the other nodes that hold a replica, and so may become leaders. */
function otherHolders({ table, membership }: Cluster): readonly number[] {
  const holders = table.partitions.flatMap(({ replicas }) => replicas.map(({ nodeId }) => nodeId));
  return [...new Set(holders)].filter((nodeId) => nodeId !== membership.self.nodeId);
}

function exportedPartitions(cluster: Cluster, host: PartitionHost): ExportedPartition[] {
  return host.partitionIds.flatMap((partitionId) => {
    const processor = host.processor(partitionId);
    const keys = cluster.table.find(partitionId)?.keys;
    if (processor === undefined || keys === undefined) return [];
    return {
      partitionId,
      keys,
      get isLeader() {
        return processor.isLeader;
      },
      get term() {
        return processor.log.term;
      },
      get appliedIndex() {
        return processor.appliedIndex;
      },
      snapshot: () => processor.snapshot(),
    };
  });
}
