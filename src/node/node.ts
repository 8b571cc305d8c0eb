import type { Ingress } from "#api/ingress/index";
import type { Introspection } from "#api/introspection/index";
import { sleep, withTimeout } from "#async/sleep";
import { createDocumentCopyWaiter } from "#backup/backups/follow-copies";
import { countRestoredContents } from "#backup/restore/count-contents";
import type { Cluster } from "#cluster";
import type { RestoredDataCounts } from "#core/api-types/backups";
import { ServerError } from "#core/errors/index";
import { DecryptedContentCaches } from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import { SECRET_DOCUMENTS } from "#platform/documents/document-table";
import { urlOfHostAndPort } from "#platform/listener/port";
import type { NodeInvoker } from "#runtime/invoker/index";
import type { PartitionHost } from "#runtime/partition/index";
import { openLostWaitsCache } from "#runtime/partition/lost-waits/lost-waits";
import { auditNodeJoin } from "#security/audit/record-join";
import type { Authorizer } from "#security/auth/authorizer";
import type { CertificateService } from "#security/ca/certificate-service";
import { PeerClocks } from "./clock/peer-clocks.ts";
import { DeploymentClients } from "./deployments/deployments.ts";
import { type Feature, FeatureOpener, type NodeParts, runEveryStep } from "./feature.ts";
import { openAuthentication, openAuthorizer } from "./features/access.ts";
import { type NodeAudit, openAudit } from "./features/audit.ts";
import { openBackgroundScans } from "./features/background-scans.ts";
import { openBackups } from "./features/backups.ts";
import { createCertificateService, openCertificates } from "./features/certificates.ts";
import { openChangeFeed } from "./features/change-feed.ts";
import { openContracts } from "./features/contracts.ts";
import { openDeclaredScheduleNotices } from "./features/declared-schedules.ts";
import { openEvents } from "./features/events.ts";
import { openImport } from "./features/import.ts";
import { openKafka } from "./features/kafka.ts";
import { openEncryption } from "./features/keys.ts";
import { openLimitUsage } from "./features/limit-usage.ts";
import { openSignedLinks } from "./features/links.ts";
import { noteJournalReplay, openLongJournalNotices } from "./features/long-journals.ts";
import { openMaximumNotices } from "./features/maximums.ts";
import { openObjectLists } from "./features/objects.ts";
import { openRegistrySync } from "./features/registry.ts";
import { openReleases } from "./features/releases.ts";
import { openClusterResume, openRestoreReport } from "./features/restore.ts";
import { openRules } from "./features/rules.ts";
import { openRunningSteps } from "./features/running-steps.ts";
import { openSignatureChecks } from "./features/signatures.ts";
import { openSnapshots } from "./features/snapshots.ts";
import { openSql } from "./features/sql.ts";
import { openStreams } from "./features/streams.ts";
import { openSubscriptions } from "./features/subscriptions.ts";
import { openTracing } from "./features/tracing.ts";
import { openWorkerList } from "./features/workers.ts";
import {
  reportLeftInFuture,
  reportPolicyPauses,
  watchNodeConditions,
} from "./health/conditions.ts";
import { serveMetricsToNeighbours } from "./health/neighbours.ts";
import { openReadiness } from "./health/readiness.ts";
import { NodeStatus } from "./health/status.ts";
import { QueueWatchdog } from "./health/watchdog.ts";
import { joinCluster } from "./join-cluster.ts";
import { observeDeployments } from "./metrics/deployment-metrics.ts";
import { instrumentMetadataStore } from "./metrics/metrics.ts";
import type { NodeOptions, NodeOptionsWithCaches } from "./options.ts";
import { NodePartitions } from "./partitions.ts";
import { openAdmin } from "./ports/admin.ts";
import { openIngress } from "./ports/ingress.ts";
import { warnOfUnauthenticatedPorts, watchUnauthenticatedPorts } from "./ports/open-ports.ts";
import { LAST_REPORTS_MS, StopCoordinator } from "./stop-together.ts";
import { archivedLogIndex, type NodeObjectStores, openObjectStores } from "./stores.ts";
import type { NodePorts } from "./world.ts";

export type { NodeOptions } from "./options.ts";

/** A node that has started, and serves requests. */
export interface RunningNode {
  /** The URLs at which the node listens. */
  readonly addresses: { readonly ingress: string; readonly admin: string; readonly node: string };
  /** The parts of the node, for tests. */
  readonly cluster: Cluster;
  readonly partitions: PartitionHost;
  readonly invoker: NodeInvoker;
  readonly streams: NodeWithFeatures["streams"]["service"];
  readonly objectLists: NodeWithFeatures["objects"]["lists"];
  /** Returns true until a cluster that was restored in the paused state is resumed. */
  isPaused(): boolean;
  /** Counts the contents of all partitions. It scans them, so it can take long. */
  countContents(): Promise<RestoredDataCounts>;
  /**
   * Stops gracefully; safe to call more than once.
   * @param stepsMs the time that running steps and waiting callers get. The default is 5 s.
   */
  close(stepsMs?: number): Promise<void>;
}

/** A stopping node keeps serving for this long, so that clients can move to another node. */
const SHUTDOWN_DELAY_MS = 1_000;
/**
 * The shutdown delay behind a load balancer. Most load balancers probe every 2 s, and stop sending
 * traffic after the third failed probe.
 */
const WATCHED_DELAY_MS = 7_000;
/** Any request in flight gets the rest of `shutdown-timeout`, within these bounds. */
const DRAIN_MS = { min: 500, max: 5_000 } as const;

/**
 * The longest time that a starting node waits for partition leaders before it opens the ingress.
 * Elections take about a second, so waiting longer is unlikely to help.
 */
const LEADERS_WAIT_MS = 5_000;

/**
 * The longest time that loading the admin API waits for the ingress to open. A single node elects
 * itself leader within this time, and loading earlier would delay its first calls.
 */
const ADMIN_WAIT_MS = 500;

/** Nobody has asked for the restart of a repair, so it waits far longer than a stop. */
const REPAIR_WAIT_MS = { steps: 3_600_000, reports: 60_000 } as const;

/**
 * Creates the parts of a node, connects them, and starts the node. `options.world` provides its
 * clocks, disks and network.
 */
export async function startNode(given: NodeOptions): Promise<RunningNode> {
  if (given.trustsClock) given.logger.warn("Omit --unsafe-trust-clock from later starts");
  const clocks = new PeerClocks(given.world.clock, given);
  const options = { ...given, world: { ...given.world, clock: clocks.guarded } };
  const tracer = await openTracing(options);
  const node = new StetNode({ ...options, tracer, caches: new DecryptedContentCaches() }, clocks);
  try {
    return await node.start();
  } catch (error) {
    node.restartForRepair(error as Error);
    await node.close().catch(() => undefined);
    throw error;
  }
}

/** The features of a node, in the order in which they open. They close in the opposite order. */
async function openFeatures(parts: NodeParts, onOpen: (feature: Feature) => void) {
  const first = await new FeatureOpener(parts, onOpen)
    .open({ registrySync: openRegistrySync, signatures: openSignatureChecks })
    .open({ encryption: openEncryption })
    .open({ authority: openCertificates })
    .open({ pause: openClusterResume, imports: openImport })
    .open({
      rules: openRules,
      limits: openLimitUsage,
      scans: openBackgroundScans,
      longJournals: openLongJournalNotices,
      streams: openStreams,
      objects: openObjectLists,
      runningSteps: openRunningSteps,
      workers: openWorkerList,
    })
    .open({
      kafka: openKafka,
      contracts: openContracts,
      access: openAuthentication,
      links: openSignedLinks,
    })
    .open({ subscriptions: openSubscriptions })
    .open({ restoreReport: openRestoreReport, maximums: openMaximumNotices })
    .open({ events: openEvents }).opened;
  parts.host.start();
  return await new FeatureOpener(first, onOpen)
    .open({ snapshots: openSnapshots })
    .open({ backups: openBackups })
    .open({ audit: openAudit, declaredSchedules: openDeclaredScheduleNotices })
    .open({ changeFeed: openChangeFeed, releases: openReleases, readiness: openReadiness }).opened;
}

/** The parts of a node with all its features. The ports serve them. */
export type NodeWithFeatures = Awaited<ReturnType<typeof openFeatures>>;

/** Starts the parts of a node in order, and stops them in the opposite order. */
class StetNode {
  readonly #options: NodeOptionsWithCaches;
  readonly #clocks: PeerClocks;
  readonly #deployments: DeploymentClients;
  readonly #partitions: NodePartitions;
  readonly #ports: NodePorts;
  readonly #certificateService: CertificateService;
  /** Functions that close the open parts. The node calls them in reverse order. */
  readonly #closers: (() => void | Promise<void>)[] = [];
  readonly #features = new Set<Feature>();
  #stores: NodeObjectStores = {};
  readonly #status: NodeStatus;
  #cluster: Cluster | undefined;
  #metricsAuthorizer: Authorizer | undefined;
  #audit: NodeAudit | undefined;
  #introspection: Introspection | undefined;
  /** The URL of the ingress for clients. It is the configured address until the port is open. */
  #ingressUrl: string;
  /** Resolves when the ingress is open, and is undefined from then on. */
  #ingressOpening: PromiseWithResolvers<void> | undefined = Promise.withResolvers();
  #isServing = false;
  #closing: Promise<void> | undefined;
  #stop: StopCoordinator | undefined;
  /** The monotonic time at which a stop gives up on steps, if `shutdown-timeout` bounds it. */
  #stepsEndMs: number | undefined;
  /** Returns true if a new start would repair the store. It is set once that is damaged. */
  #prepareRestart: ((error: unknown) => boolean) | undefined;

  /** Creates the parts without opening any. */
  constructor(options: NodeOptionsWithCaches, clocks: PeerClocks) {
    const { configuration, world, logger, conditions } = options;
    const { host, port } = configuration.ingress.listener;
    this.#options = options;
    this.#clocks = clocks;
    this.#ingressUrl = urlOfHostAndPort(host, port);
    const url = () => this.#ports.ingressUrl;
    this.#deployments = new DeploymentClients(options, () => this.#partitions.schema(), {
      ingress: { url, whenKnown: () => (url() ? undefined : this.#ingressOpening?.promise) },
      localBuckets: (service) => this.#partitions.host?.localBuckets(service),
      bucketsBeside: (service, id) => this.#partitions.host?.bucketsBeside(service, id),
      builtIn: (request, call) => this.#partitions.builtIn(request, call),
      onReplay: (replay) =>
        this.#partitions.host && noteJournalReplay(this.#partitions.host, replay),
    });
    const { invoker } = this.#deployments;
    this.#partitions = new NodePartitions(options, {
      invoker,
      ingressUrl: url,
      archivedIndex: (partitionId) => archivedLogIndex(this.#stores, partitionId),
      onFatal: (error) => this.#end(error),
    });
    this.#status = new NodeStatus(options, () => ({
      invoker,
      cluster: this.#cluster,
      host: this.#partitions.host,
      backups: this.#stores.backups?.status,
      isServing: this.#isServing,
      isStopping: this.#closing !== undefined,
    }));
    const { certificates } = options;
    this.#certificateService = createCertificateService(options);
    this.#ports = world.openPorts({
      admit: async (node, connection) => {
        // Admit no new node during the start, since this node has not loaded the revoked
        // certificates yet.
        if (!this.#audit) throw new ServerError("NOT_PROVISIONED", "The node is starting");
        const admit = () => this.#certificateService.admit(node);
        return await auditNodeJoin(this.#audit.log, { node, connection }, admit);
      },
      onRefused: (call) => this.#audit?.witness.refused(call),
      metricsAuthorizer: configuration.telemetry.metricsRequireToken
        ? () => this.#metricsAuthorizer
        : undefined,
      configuration,
      certificates,
      logger,
      conditions,
      status: this.#status,
    });
  }

  async start(): Promise<RunningNode> {
    this.#closers.push(() => this.#options.tracer?.close());
    this.#closers.push(() => this.#deployments.close());
    const isPaused = () => this.#partitions.isPaused;
    this.#stores = await openObjectStores(this.#options, isPaused);
    this.#closers.push(() => this.#stores.restore?.close());
    // Open the node port first: other nodes need it to form a cluster, and probes use it during the
    // start.
    this.#closers.push(() => this.#ports.close());
    const advertisedAddress = await this.#ports.open();
    this.#closers.push(() => this.#partitions.close());
    const cluster = await this.#joinCluster(advertisedAddress);
    const parts = await this.#partsIn(cluster);
    const { host, registry } = parts;
    this.#stop = new StopCoordinator(parts);
    registry.onChange((view) => this.#deployments.follow(view));
    const document = () => registry.view().document;
    this.#status.beforeScrape = observeDeployments(
      parts.metrics,
      document,
      parts.deployments.invoker,
    );
    serveMetricsToNeighbours(cluster, () => this.#status.renderOwn());
    const node = await openFeatures(parts, (feature) => this.#connect(feature, host));
    this.#audit = node.audit;
    this.#metricsAuthorizer = openAuthorizer(node, "admin");
    const ingress = openIngress(node, () => this.#ports.ingressUrl ?? this.#ingressUrl);
    this.#closers.push(() => this.#closeIngress(ingress, cluster));
    // Open the ingress before the admin API, but wait only briefly for it, since the ingress waits
    // for the election of leaders.
    const isIngressOpen = this.#serveIngress(ingress, host);
    await withTimeout(this.#options.world.scheduler, ADMIN_WAIT_MS, isIngressOpen);
    const adminUrl = await this.#serveAdmin(node);
    await isIngressOpen;
    warnOfUnauthenticatedPorts(this.#options, node.access);
    this.#isServing = true;
    for (const feature of this.#features) feature.start?.();
    const nodeUrl = await this.#ports.serveNode();
    return {
      addresses: { ingress: this.#ingressUrl, admin: adminUrl, node: nodeUrl },
      cluster,
      partitions: host,
      invoker: this.#deployments.invoker,
      streams: node.streams.service,
      objectLists: node.objects.lists,
      isPaused,
      countContents: () => countRestoredContents(host, registry.view()),
      close: (stepsMs) => this.close(stepsMs),
    };
  }

  /** Ends a node that a damaged store keeps from starting, if its next start would repair that. */
  restartForRepair(error: Error): void {
    if (this.#cluster !== undefined && this.#prepareRestart?.(error)) this.#end(error);
  }

  close(stepsMs?: number): Promise<void> {
    const drain = () => this.#drain(stepsMs);
    this.#closing ??= runEveryStep([drain, () => runEveryStep(this.#closers.reverse())]);
    return this.#closing;
  }

  async #drain(stepsMs: number | undefined): Promise<void> {
    const { world, configuration } = this.#options;
    const [cluster, stop, { invoker }] = [this.#cluster, this.#stop, this.#deployments];
    const endMs = world.clock.monotonicMs() + (stepsMs ?? 0);
    if (stepsMs !== undefined) this.#stepsEndMs = endMs;
    if (stop !== undefined) stop.phase = "finishing";
    for (const feature of this.#features) await feature.drain?.();
    if (cluster === undefined) return;
    const handOver = () => cluster.drainLeadership(configuration.raft.drainTimeoutMs);
    if (formatAllows(cluster.format, "carried-attempts")) {
      await handOver();
      const leftMs = stepsMs && endMs - world.clock.monotonicMs();
      await invoker.windDown(leftMs, leftMs === undefined ? undefined : stop?.serveUntil);
      invoker.stopping.cutOffSteps();
      await stop?.awaitLastReports(endMs);
    } else {
      // Attempts end with their leadership, and calls wait while this node keeps it.
      await invoker.windDown();
      await handOver();
    }
    if (stop !== undefined) stop.phase = "finished";
    await this.#awaitPeers();
  }

  async #finishStepsForRepair(): Promise<void> {
    const { invoker } = this.#deployments;
    const { clock } = this.#options.world;
    const endMs = clock.monotonicMs() + REPAIR_WAIT_MS.steps;
    await invoker.windDown(REPAIR_WAIT_MS.steps);
    invoker.stopping.cutOffSteps();
    await this.#stop?.awaitMissingPeers(endMs);
    await this.#stop?.awaitLastReports(clock.monotonicMs() + REPAIR_WAIT_MS.reports);
    // A stop that has begun meanwhile ends cleanly, and leaves the repair to the next start.
    await this.#closing?.catch(() => undefined);
  }

  /** The peers cut their steps off at about the same time as this node, and then report that. */
  async #awaitPeers(): Promise<void> {
    const endMs = this.#stepsEndMs;
    if (endMs !== undefined) await this.#stop?.awaitPeers(endMs + LAST_REPORTS_MS / 2);
  }

  async #joinCluster(advertisedAddress: string): Promise<Cluster> {
    const { configuration, world, conditions, metrics } = this.#options;
    const { backups, restore } = this.#stores;
    const cluster = await joinCluster(this.#options, {
      ...this.#partitions.machines,
      ...(restore === undefined ? {} : { seed: restore }),
      advertisedAddress,
      isStarting: () => !this.#isServing,
      describeProgram: () => this.#status.describeBackups(),
      clocks: this.#clocks,
      serverVitals: () => this.#deployments.reach.vitals,
      secretDocuments: SECRET_DOCUMENTS,
      mayShrink: (partitionId, change) =>
        (backups?.mayShrink(partitionId, change) ?? true) && !this.#awaitsAttempts(partitionId),
      onTransport: (transport) => this.#ports.use(transport),
      onDamaged: (prepareRestart) => {
        this.#prepareRestart = prepareRestart;
      },
      finishSteps: () => this.#finishStepsForRepair(),
      onFatal: (error) => this.#end(error),
    });
    this.#cluster = cluster;
    const { invoker } = this.#deployments;
    const dataDirectory = configuration.node.baseFolder;
    const scheduleProblems = () => this.#partitions.host?.scheduleProblems() ?? [];
    const queryBytes = () => this.#introspection?.residentBytes() ?? 0;
    const watched = {
      cluster,
      invoker,
      scheduleProblems,
      dataDirectory,
      threadCount: configuration.worker.threadCount,
      queryBytes,
      clocks: this.#clocks,
      world,
    };
    const queues = () => [...this.#partitions.queues(), ...this.#deployments.queues()];
    const watchdog = new QueueWatchdog({ queues, conditions, metrics });
    const reportOthers = () => {
      this.#clocks.guarded.reportSetBack();
      reportLeftInFuture(conditions, this.#partitions.leftInFuture());
      this.#deployments.checkReach(cluster);
      watchdog.check();
      const leaders = this.#partitions.host?.leaderStatistics().values();
      reportPolicyPauses(conditions, cluster.membership.self.nodeId, leaders);
      for (const feature of this.#features) feature.reportConditions?.();
    };
    this.#closers.push(watchNodeConditions(conditions, { ...watched, reportOthers }));
    this.#closers.push(watchUnauthenticatedPorts(this.#options, cluster.membership));
    this.#closers.push(async () => {
      await this.#partitions.host?.close();
      await cluster.close();
    });
    return cluster;
  }

  /** A replica that is removed would lose the attempts that it carries. */
  #awaitsAttempts(partitionId: number): boolean {
    const processor = this.#partitions.host?.processor(partitionId);
    return processor?.isQuarantined === false && processor.leader?.elsewhere.isEmpty !== true;
  }

  async #partsIn(cluster: Cluster): Promise<NodeParts> {
    const { world, metrics } = this.#options;
    const stores = this.#stores;
    const destinations = [stores.backups, stores.snapshots].filter((each) => each !== undefined);
    const joined = await this.#partitions.join(cluster);
    return {
      ...this.#options,
      ...joined,
      cluster,
      stores,
      documents: instrumentMetadataStore(cluster.metadata, metrics),
      deployments: this.#deployments,
      issuer: this.#certificateService,
      copies: createDocumentCopyWaiter(world.scheduler, cluster, destinations),
      lostWaits: openLostWaitsCache(joined.host, world.clock),
      released: () => this.#partitions.released,
    };
  }

  #connect(feature: Feature, host: PartitionHost): void {
    const { inspectors = {} } = feature;
    for (const [name, inspector] of Object.entries(inspectors)) host.addInspector(name, inspector);
    this.#features.add(feature);
    this.#closers.push(() => {
      this.#features.delete(feature);
      return feature.close?.();
    });
  }

  async #serveAdmin(node: NodeWithFeatures): Promise<string> {
    const introspection = await openSql(node);
    this.#introspection = introspection;
    this.#closers.push(() => introspection.close());
    const admin = await openAdmin(node, introspection, () => this.#ingressUrl);
    this.#closers.push(async () => {
      await this.#ports.closeAdmin();
      admin.close();
    });
    return this.#ports.serveAdmin(admin);
  }

  /**
   * Opens the ingress port after a bounded wait for leaders, so that the first calls usually find
   * one. Partitions that stay without a leader delay only their own calls.
   */
  async #serveIngress(ingress: Ingress, host: PartitionHost): Promise<void> {
    await withTimeout(this.#options.world.scheduler, LEADERS_WAIT_MS, host.whenReady());
    this.#ingressUrl = await this.#ports.serveIngress(ingress);
    this.#ingressOpening?.resolve();
    this.#ingressOpening = undefined;
  }

  /** Closes the ingress after a short delay, in which clients can move to another node. */
  async #closeIngress(ingress: Ingress, { membership }: Cluster): Promise<void> {
    const { configuration, world } = this.#options;
    const hasPeers = membership.nodes().length > 1;
    const usualMs = ingress.isWatched() ? WATCHED_DELAY_MS : SHUTDOWN_DELAY_MS;
    const delayMs = configuration.ingress.shutdownDelayMs ?? (hasPeers ? usualMs : 0);
    ingress.retire();
    // After long steps, the rest of `shutdown-timeout` may be shorter than the delay.
    const endMs = (this.#stepsEndMs ?? Number.POSITIVE_INFINITY) + LAST_REPORTS_MS;
    await sleep(world.scheduler, Math.max(0, Math.min(delayMs, endMs - world.clock.monotonicMs())));
    // Signals reach the nodes of a cluster one after the other, so more may be stopping by now.
    await this.#awaitPeers();
    const [stop, stepsEndMs] = [this.#stop, this.#stepsEndMs];
    if (stop === undefined || stepsEndMs === undefined) return await ingress.close();
    const leftMs = endMs - world.clock.monotonicMs();
    const drainMs = Math.min(Math.max(leftMs, DRAIN_MS.min), DRAIN_MS.max);
    await ingress.close(drainMs, (hasCallers) => stop.awaitCallers(hasCallers, stepsEndMs));
  }

  /**
   * Exits immediately after a fatal error, since the state in memory may be wrong. Nothing is lost,
   * because the next start recovers from the log.
   */
  #end(error: Error): void {
    const { logger, world } = this.#options;
    const isRemoved = "code" in error && error.code === "NODE_REMOVED";
    if (isRemoved && this.#closing === undefined) world.onRemoved?.();
    logger.error("Stopped by a fatal error", { error });
    if (this.#closing === undefined && this.#prepareRestart?.(error)) world.restart?.();
    world.end(error);
  }
}
