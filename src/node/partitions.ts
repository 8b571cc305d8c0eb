import { ClusterPause } from "#backup/restore/pause";
import { assertPresent } from "#base/assert";
import type { NamedQueue } from "#base/watched-queue";
import {
  type Cluster,
  type ClusterOptions,
  deferToNextLoopTurn,
  type EarlyClusterComponents,
} from "#cluster";
import { scopeOfTenant } from "#core/model/security/tenant";
import { SecretEncryptor } from "#platform/documents/secret-encryptor";
import { HandlerCache } from "#runtime/calls/handler-cache";
import type { BuiltInCallParser, NodeInvoker } from "#runtime/invoker/index";
import { AdmissionControl, PartitionHost } from "#runtime/partition/index";
import { SchemaRegistry, type SchemaSnapshot } from "#runtime/schema/index";
import { isSharedService, scopeRuleOf } from "#runtime/schema/scope-rule";
import { createBuiltInCallParser } from "#runtime/streams/built-in-calls";
import type { ClusterKeys } from "#security/encryption/index";
import { SigningKeys } from "#security/signing/signing-keys";
import { readEncryptionKeys } from "./features/keys.ts";
import { ServiceMetadataNotices } from "./health/call-notices.ts";
import { createLimitRefusalRecorder } from "./metrics/limit-metrics.ts";
import { instrumentMetadataStore, partitionMetrics, routingObserver } from "./metrics/metrics.ts";
import type { NodeOptionsWithCaches } from "./options.ts";
import { watchMachineSilence } from "./peer-silence.ts";
import { schemaDefaults } from "./settings.ts";

/** The dependencies of the partitions on the rest of the node. */
export interface NodePartitionsOptions {
  readonly invoker: NodeInvoker;
  /** Returns the URL at which handlers reach the ingress, if there is one. */
  ingressUrl(): string | undefined;
  /**
   * Returns the index up to which an object store has a partition's log, if compaction must wait
   * for that.
   */
  archivedIndex(partitionId: number): number | undefined;
  /** Called after an error from which the node cannot recover. */
  onFatal(error: Error): void;
}

/**
 * The partitions of a node, and what they depend on: the service registry, the keys, and the state
 * of a cluster-wide pause.
 *
 * The cluster requests state machines while it is still starting, so each part is created on first
 * use.
 */
export class NodePartitions {
  readonly #node: NodeOptionsWithCaches;
  readonly #options: NodePartitionsOptions;
  readonly #admission: AdmissionControl;
  readonly #notices: ServiceMetadataNotices;
  #host: PartitionHost | undefined;
  #opening: Promise<SchemaRegistry> | undefined;
  #registry: SchemaRegistry | undefined;
  #openingKeys: Promise<ClusterKeys | undefined> | undefined;
  #keys: ClusterKeys | undefined;
  /**
   * Encrypts the secrets in metadata documents. It reads `#cluster` lazily, which is safe because
   * no secret is written before the cluster has started.
   */
  readonly #secrets = new SecretEncryptor({
    cipher: () => this.#keys?.encryption.secrets,
    format: () => assertPresent(this.#cluster, "the cluster has started").format,
  });
  #openingSigningKeys: Promise<SigningKeys> | undefined;
  #signingKeys: SigningKeys | undefined;
  /** Decodes the calls that handlers make to the built-in services for streams and links. */
  readonly builtIn: BuiltInCallParser;
  #started: Pick<EarlyClusterComponents, "format"> | undefined;
  /** The cluster's fingerprint. It is set when the node joins, and so before any request. */
  #fingerprint: string | undefined;
  #pause: ClusterPause | undefined;
  #cluster: Cluster | undefined;

  constructor(node: NodeOptionsWithCaches, options: NodePartitionsOptions) {
    this.#node = node;
    this.#options = options;
    const { world, metrics, conditions } = node;
    this.#notices = new ServiceMetadataNotices(conditions, node.logger, () => this.schema());
    const handlers = new HandlerCache(() => this.schema());
    this.builtIn = createBuiltInCallParser({
      isWorkflow: (name) => handlers.service(name)?.type === "workflow",
      scopeRuleOf: (name) => scopeRuleOf(this.schema(), name),
      isShared: (name) => isSharedService(this.schema(), name),
      ...node.configuration.streams,
      publicUrl: () => node.configuration.streams.advertisedAddress ?? options.ingressUrl(),
      clock: world.clock,
      onOutsideScope: (service) => this.#notices.report("STREAM_OUTSIDE_SCOPE", { service }),
      format: () => assertPresent(this.#started, "no handler runs before the host is made").format,
      signingKeys: () => this.#signingKeys,
    });
    this.#admission = new AdmissionControl({
      clock: world.clock,
      scheduler: world.scheduler,
      defer: world.cluster.platform?.defer ?? deferToNextLoopTurn,
      memoryScale: node.configuration.worker.memoryScale,
      unappliedCount: () => this.#host?.backlog.count ?? 0,
      onLogBehind: () => this.#host?.backlog.findStuck(),
      onRefused: () => {
        metrics.ingress.overloadRefusals.add();
        conditions.report("OVERLOADED");
      },
    });
    metrics.ingress.waiting.fromValue(() => this.#admission.waitingCount);
  }

  /**
   * The host of this node's partitions. Undefined until the cluster has started, or has created the
   * first replica on this node.
   */
  get host(): PartitionHost | undefined {
    return this.#host;
  }

  /** True until the whole cluster is resumed. */
  get isPaused(): boolean {
    return this.released !== undefined;
  }

  /** The only services that run while the cluster is paused, or undefined if it is not paused. */
  get released(): ReadonlySet<string> | undefined {
    return this.#pause?.released;
  }

  /** Returns the queues in which calls wait for their admission, and records for a log. */
  queues(): NamedQueue[] {
    const host = this.#host;
    const ofLeaders = host?.partitionIds.flatMap((id) => host.processor(id)?.leader?.queues ?? []);
    return [["admission", this.#admission], ...(ofLeaders ?? [])];
  }

  /** Names the budgets and schedules that wait for the future of a wrong clock. */
  leftInFuture(): readonly string[] {
    const leaders = this.#host?.partitionIds.map((id) => this.#host?.processor(id)?.leader) ?? [];
    return leaders.flatMap((leader) => leader?.clockRecovery.leftInFuture ?? []);
  }

  /** Returns the current snapshot of the registry. */
  schema(): SchemaSnapshot {
    return assertPresent(this.#registry, "it is open before partitions have leaders").view();
  }

  /**
   * The callbacks with which the cluster creates and removes replicas, which it may do at any time.
   */
  get machines(): Required<Pick<ClusterOptions, "createStateMachine" | "dropStateMachine">> {
    return {
      createStateMachine: async (partitionId, log, started) => {
        // Open the registry first, since a leader looks up handlers as soon as it leads.
        await Promise.all([this.#openRegistry(started), this.#openSigningKeys(started)]);
        await this.#openKeys(started);
        const host = this.#hostOf(started);
        return host.createStateMachine(partitionId, log, { replicaId: log.replicaId });
      },
      // If there is no partition host yet, skip the removal: this process has stored nothing, and
      // data from an earlier process is recognized as stale by its replica id.
      dropStateMachine: async (partitionId) => this.#host?.removeStateMachine(partitionId),
    };
  }

  /**
   * Returns the partition host, the registry and the keys, and creates them if opening a replica
   * has not done so. Call it once the cluster has started.
   */
  async join(cluster: Cluster) {
    this.#cluster = cluster;
    this.#fingerprint = cluster.membership.clusterFingerprint.toString();
    const registry = await this.#openRegistry(cluster);
    const keys = await this.#openKeys(cluster);
    const signingKeys = await this.#openSigningKeys(cluster);
    const host = this.#hostOf(cluster);
    const secrets = this.#secrets;
    return { host, admission: this.#admission, registry, keys, signingKeys, secrets };
  }

  /**
   * Stops watching the registry, the keys and the cluster's pause state. Close the partitions
   * first.
   */
  close(): void {
    this.#pause?.close();
    this.#registry?.close();
    this.#keys?.close();
    this.#signingKeys?.close();
  }

  /**
   * Loads the encryption keys once. That has to precede opening any partition, whose data may be
   * encrypted.
   */
  #openKeys(cluster: Pick<EarlyClusterComponents, "metadata" | "format">) {
    this.#openingKeys ??= this.#readKeys(cluster);
    return this.#openingKeys;
  }

  async #readKeys(cluster: Pick<EarlyClusterComponents, "metadata" | "format">) {
    const keys = await readEncryptionKeys(this.#node, cluster, (error) =>
      this.#options.onFatal(error),
    );
    this.#keys = keys;
    await keys?.whenCertain();
    return keys;
  }

  /**
   * Opens the signing keys once. A handler may request a token as soon as a partition has a leader.
   */
  #openSigningKeys({ metadata }: Pick<EarlyClusterComponents, "metadata">): Promise<SigningKeys> {
    const { world, logger, metrics } = this.#node;
    this.#openingSigningKeys ??= SigningKeys.open({
      documents: instrumentMetadataStore(metadata, metrics),
      secrets: this.#secrets,
      clock: world.clock,
      random: world.random,
      logger,
    }).then((opened) => {
      this.#signingKeys = opened;
      return opened;
    });
    return this.#openingSigningKeys;
  }

  /** Opens the registry once, even if several partitions request it concurrently. */
  #openRegistry(
    cluster: Pick<EarlyClusterComponents, "metadata" | "format">,
  ): Promise<SchemaRegistry> {
    this.#opening ??= this.#readRegistry(cluster);
    return this.#opening;
  }

  async #readRegistry(
    cluster: Pick<EarlyClusterComponents, "metadata" | "format">,
  ): Promise<SchemaRegistry> {
    const { world, logger, configuration, metrics } = this.#node;
    const registry = await SchemaRegistry.open({
      documents: instrumentMetadataStore(cluster.metadata, metrics),
      format: () => cluster.format,
      fingerprint: () => this.#fingerprint,
      secrets: this.#secrets,
      defaults: schemaDefaults(configuration),
      routingHeaders: configuration.admin.deploymentRoutingHeaders,
      clock: world.clock,
      random: world.random,
      logger: logger.child({ component: "schema" }),
      onUnreadable: ({ service, handler, metadata, detail }) => {
        metrics.limits.unreadable.with(service, handler, metadata).add();
        const subject = { service: `${service}/${handler}`, setting: metadata };
        this.#notices.report("VALUE_UNREADABLE", { ...subject, detail });
      },
    });
    registry.onChange(() => this.#notices.review());
    this.#registry = registry;
    return registry;
  }

  #hostOf(started: EarlyClusterComponents): PartitionHost {
    this.#started = started;
    this.#pause ??= this.#watchPause(started);
    this.#host ??= this.#createHost(started);
    return this.#host;
  }

  /** Returns the load of the other nodes, except those to which this node has no connection. */
  #busySharesOfOthers(): readonly number[] {
    const peers = this.#cluster?.transport.peers() ?? [];
    return peers.flatMap(({ state, busyShare }) => (state === "unused" ? [] : [busyShare]));
  }

  #watchPause({ metadata }: EarlyClusterComponents): ClusterPause {
    return new ClusterPause(metadata, (pause) => {
      this.#node.conditions.replace("CLUSTER_PAUSED", pause.findings());
      this.#host?.followPause();
    });
  }

  #createHost(started: EarlyClusterComponents): PartitionHost {
    const { configuration, logger, world, metrics, version, tuning } = this.#node;
    return new PartitionHost({
      ...tuning?.partitions,
      ...this.#options,
      engine: started.engine,
      table: started.table,
      clock: world.clock,
      scheduler: world.scheduler,
      random: world.random,
      logger: logger.child({ component: "partition" }),
      cleanupIntervalMs: configuration.worker.cleanupIntervalMs,
      scanBytesPerSecond: configuration.worker.scanBytesPerSecond,
      memoryScale: configuration.worker.memoryScale,
      metrics: partitionMetrics(metrics, createLimitRefusalRecorder(metrics, logger, world.clock)),
      tracer: this.#node.tracer,
      builtIn: this.builtIn,
      precompress: world.precompress,
      onMessageDropped: ({ service, targetId, tenant }) => {
        const other = tenant === undefined ? "the backend" : "an end user without a scope";
        const sender = scopeOfTenant(tenant) ? `the tenant ${tenant}` : other;
        const detail = `the last was from ${sender} to ${targetId}`;
        this.#node.conditions.report("TENANT_MESSAGE_DROPPED", { service, detail });
      },
      peers: {
        nodeId: started.membership.self.nodeId,
        calls: started.calls,
        build: version,
        caches: this.#node.caches,
        nodesOf: (partitionId) =>
          started.table.find(partitionId)?.replicas.map(({ nodeId }) => nodeId) ?? [],
        holdersOf: (partitionId) => started.table.holdersOf(partitionId),
        silentMsOf: watchMachineSilence(started, world.clock),
        load: () => ({
          own: world.cluster.busyShare?.() ?? 0,
          others: this.#busySharesOfOthers(),
        }),
        admission: this.#admission,
        observer: routingObserver(metrics),
      },
      rebuildReplica: async (partitionId) => this.#cluster?.rebuildReplica(partitionId),
      format: () => started.format,
      released: () => this.released,
      schema: () => this.schema(),
      ...(this.#keys === undefined ? {} : { encryption: () => this.#keys?.encryption }),
    });
  }
}
