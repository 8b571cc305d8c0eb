/** Connects the export of snapshots, and the restore from them, to a node. */
import { readTextFile } from "#aws";
import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { Conditions } from "#base/conditions";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { Cluster, ClusterSeed } from "#cluster";
import type { StetConfiguration } from "#config";
import { ServerError } from "#errors";
import type { PartitionHost } from "#partition";
import { verifyImage } from "#partition-store";
import type { Metrics } from "#telemetry";
import {
  type ArchiveIdentity,
  ClusterArchive,
  DocumentBackup,
  type ExportedPartition,
  FolderCheck,
  Heartbeat,
  isStillWorking,
  type ObjectStore,
  ORIGIN_DOCUMENT,
  openObjectStore,
  readSeed,
  reportSnapshots,
  SnapshotExporter,
  SnapshotHome,
  type SnapshotMetrics,
  SnapshotServices,
} from "../snapshots/index.ts";
import { quantilesOf } from "./metrics/quantiles.ts";
import { pauseDocument } from "./pause.ts";
import { seedAfterLoss } from "./seed-after-loss.ts";
import type { NodeWorld } from "./world.ts";

/** What snapshots take from the node. */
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
  readonly world: Pick<NodeWorld, "openObjectStore">;
  /** True while the cluster is paused: then nothing is exported without being asked for. */
  isPaused(): boolean;
}

/** Time between two looks at what there is to complain of. */
const REPORT_MS = 1_000;

/** The object stores of a node, the one it exports to and the one it restores from. */
export class NodeSnapshots {
  readonly #options: NodeSnapshotsOptions;
  /** `undefined` for a node that exports nothing. */
  readonly #store: ObjectStore | undefined;
  #source: ObjectStore | undefined;
  readonly #metrics: SnapshotMetrics;
  #exporter: SnapshotExporter | undefined;
  #folders: FolderCheck | undefined;
  #heartbeat: Heartbeat | undefined;
  #reporting: ScheduledCall | undefined;

  /** @throws ServerError `OBJECT_STORE_REFUSED`, `INVALID_ARGUMENT` */
  constructor(options: NodeSnapshotsOptions) {
    this.#options = options;
    this.#metrics = options.metrics.snapshots;
    const { destination } = options.configuration.snapshots;
    this.#store =
      destination === undefined ? undefined : openStore(this.#options, destination, false);
  }

  /** What a cluster that is created here starts with; `undefined` for nothing. */
  get seed(): (() => Promise<ClusterSeed>) | undefined {
    if (this.#options.configuration.snapshots.restore === "off") return undefined;
    return () => this.#readSeed();
  }

  async #readSeed(): Promise<ClusterSeed> {
    const { configuration, clock, scheduler, logger } = this.#options;
    const { restore, restoreFrom } = configuration.snapshots;
    if (restoreFrom !== undefined) this.#source = openStore(this.#options, restoreFrom, true);
    const store = this.#source ?? this.#store;
    if (store === undefined) throw noSource();
    const isAskedFor = restore === "paused" || restore === "forced-paused";
    const seed = await readSeed({
      store,
      isNamed: restoreFrom !== undefined,
      clusterName: configuration.node.clusterName,
      isForced: restore === "forced" || restore === "forced-paused",
      addedDocuments: async (source) => {
        if (isAskedFor) return [pauseDocument("restored", clock.nowMs())];
        if (!(await isStillWorking(source, { clock, scheduler }))) return [];
        logger.warn("The cluster that the snapshots are from still works: this one starts paused");
        return [pauseDocument("original-works", clock.nowMs())];
      },
      verifyImage,
      metrics: this.#metrics,
      clock,
      logger,
    });
    return seedAfterLoss(seed, Math.max(clock.nowMs(), seed.newestMs));
  }

  /** Index up to which the log of a partition is covered, if logs wait for that. */
  archivedIndex(partitionId: number): number | undefined {
    return this.#exporter?.isAutomatic ? this.#exporter.archivedIndex(partitionId) : undefined;
  }

  /** Starts to export what this node leads, and to answer operators. */
  async start(cluster: Cluster, host: PartitionHost): Promise<void> {
    const root = this.#store;
    if (root === undefined) return;
    const { configuration, clock, scheduler, random, logger, isPaused } = this.#options;
    const { snapshots } = configuration;
    const identity = await this.#identityIn(cluster);
    const { clusterFingerprint } = identity;
    const { metadata, table } = cluster;
    const partitionCount = table.count;
    const nowMs = () => clock.nowMs();
    const documents = new DocumentBackup({ identity, metadata, partitionCount, nowMs });
    const home = new SnapshotHome({
      root,
      clusterFingerprint,
      partitionCount,
      clock,
      random,
      logger,
      documents: () => documents.encode(),
    });
    const isKeeper = () => host.processor(0)?.isLeader === true;
    const heartbeat = new Heartbeat({
      clock,
      scheduler,
      folder: () => home.owned(),
      isWriting: isKeeper,
    });
    this.#heartbeat = heartbeat;
    const saveDocuments = async () => {
      await documents.write(home);
      await heartbeat.announce();
    };
    const { retainedCount } = snapshots;
    const archive = new ClusterArchive(home, { identity, retainedCount, clock, random, logger });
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
      nodesOf: (id) => cluster.table.find(id)?.replicas.map(({ nodeId }) => nodeId) ?? [],
      appliedIndex: (id) => host.processor(id)?.appliedIndex ?? 0,
      saveDocuments,
      trimLog: (id, index) => host.cutLog(id, index),
    }).register();
    exporter.start();
    this.#folders = new FolderCheck({
      calls: cluster.calls,
      scheduler,
      folder: () => home.find(),
      otherNodes: () => otherHolders(cluster),
      isAsking: isKeeper,
    });
    this.#folders.start();
    heartbeat.start();
    this.#report();
  }

  /** Gives up what is under way. */
  async close(): Promise<void> {
    this.#reporting?.cancel();
    this.#folders?.close();
    await this.#heartbeat?.close();
    this.#source?.close();
    this.#store?.close();
    await this.#exporter?.close();
  }

  async #identityIn({ metadata, membership }: Cluster): Promise<ArchiveIdentity> {
    const { clusterName, nodeName } = this.#options.configuration.node;
    const origin = await metadata.get(ORIGIN_DOCUMENT);
    const restoredFrom = origin && BigInt(new TextDecoder().decode(origin.contents));
    const { clusterFingerprint } = membership;
    return { clusterName, clusterFingerprint, restoredFrom, nodeName };
  }

  #report(): void {
    const { conditions, scheduler } = this.#options;
    reportSnapshots(conditions, {
      troubles: this.#exporter?.troubles() ?? [],
      strays: this.#folders?.strays ?? [],
    });
    this.#reporting = scheduler.after(REPORT_MS, () => this.#report());
  }
}

/** Other nodes that hold a replica, and may come to lead it. */
function otherHolders({ table, membership }: Cluster): readonly number[] {
  const holders = table.partitions.flatMap(({ replicas }) => replicas.map(({ nodeId }) => nodeId));
  return [...new Set(holders)].filter((nodeId) => nodeId !== membership.self.nodeId);
}

function noSource(): ServerError {
  const field = "worker.snapshots.restore-from";
  return new ServerError(
    "INVALID_ARGUMENT",
    "worker.snapshots.restore is set, and neither restore-from nor destination says from where",
    { details: { field, expected: "s3://bucket/prefix or file:///path" } },
  );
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

/** Opens a destination with the credentials that the node has for snapshots. */
export function openStore(
  options: Omit<NodeSnapshotsOptions, "isPaused">,
  destination: string,
  isReadOnly: boolean,
): ObjectStore {
  const { openObjectStore: openOther } = options.world;
  if (openOther !== undefined) return openOther(destination);
  const { snapshots } = options.configuration;
  return openObjectStore(
    {
      destination,
      retryPolicy: snapshots.objectStoreRetry,
      region: snapshots.awsRegion,
      accessKeyId: snapshots.awsAccessKeyId,
      secretAccessKey: snapshots.awsSecretAccessKey,
      sessionToken: snapshots.awsSessionToken,
      profile: snapshots.awsProfile,
      endpointUrl: snapshots.awsEndpointUrl,
      isHttpAllowed: snapshots.awsAllowHttp,
      isReadOnly,
    },
    { ...options, readFile: readTextFile },
  );
}
