import { backoffMs } from "#async/backoff";
import { sleep } from "#async/sleep";
import { assertPresent } from "#base/assert";
import type { ScheduledCall } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import { NOOP_CONDITIONS, splitNoticeConditions } from "#base/conditions";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { KeyValueEngine } from "#engine";
import type { PartitionTable } from "#partitioning";
import type { NodeCalls, NodeIdentity, NodeTransport } from "#transport";
import type { Cluster, ClusterStatistics, LogStorageState } from "../cluster-options.ts";
import type { FitnessMonitor } from "../fitness/fitness-monitor.ts";
import { buildNodeRegistration, otherSeedAddresses } from "../formation/bootstrap.ts";
import {
  markRestoreFinished,
  readRestoreOrigin,
  throwIfStartAborted,
} from "../formation/cluster-seed.ts";
import {
  type InitialMetadataOptions,
  markLostNodesGone,
  writeInitialMetadata,
} from "../formation/metadata-founder.ts";
import { ClusterMembership } from "../membership/cluster-membership.ts";
import { BASELINE_FORMAT_VERSION, FORMAT_VERSION } from "../membership/data-directory.ts";
import { DuplicateNodeDetector } from "../membership/incarnations.ts";
import { ConnectivityProber } from "../membership/neighbour-watch.ts";
import { findNode, type NodeRecord, type NodesDocument } from "../membership/nodes-document.ts";
import type { Metadata } from "../metadata/metadata.ts";
import type { PartitionLog } from "../multiraft/partition-log.ts";
import type { ReplicaStatus } from "../multiraft/replica-status.ts";
import { handleReplicaSize, REPLICA_SIZE_SERVICE } from "../operators/copy-estimate.ts";
import { enableNewestFormat, isOnlyNode } from "../operators/format-upgrade.ts";
import { OperatorServices } from "../operators/operator-services.ts";
import { RECOVER_ALONE_SERVICE, TRANSFER_LEADER_SERVICE } from "../placement/controller.ts";
import {
  CaughtUpReplicas,
  findMissingVotes,
  type MissingVotes,
} from "../placement/missing-votes.ts";
import {
  NODE_REPORT_SERVICE,
  type NodeReport,
  type ReplicaReport,
} from "../placement/node-report.ts";
import { PARTITION_TABLE_DOCUMENT } from "../placement/partition-table-codec.ts";
import { findGroupPeerNodes } from "./close-nodes.ts";
import { targetMembershipOf } from "./group-targets.ts";
import { readLastRecords } from "./last-records.ts";
import { LeadershipHandover } from "./leadership-handover.ts";
import { monitorNode } from "./monitor-node.ts";
import { type NodeBaseResources, NodeComponents } from "./node-machinery.ts";
import { buildReplicaReports, encodeNodeReport, handleLeaderTransfer } from "./node-services.ts";
import { electionMsOf } from "./timing.ts";

/** The delays between retries of work that failed in the background. */
const BACKOFF = { firstMs: 100, maxMs: 5_000 };
/**
 * Interval at which a starting node logs that it still waits for the metadata. It is longer than a
 * new cluster waits for its expected nodes, so a normal first start logs nothing.
 */
const WAIT_LOG_INTERVAL_MS = 7_000;
/** The delays between looks at the clocks. The first pings usually arrive within milliseconds. */
const CLOCK_BACKOFF = { firstMs: 5, maxMs: 250 };

/**
 * One member of a cluster: the implementation of `Cluster` that `startCluster` returns. It starts
 * and stops `NodeComponents`, registers the node's services, and keeps the node's record in the
 * nodes document up to date.
 */
export class ClusterNode implements Cluster {
  readonly engine: KeyValueEngine;
  readonly transport: NodeTransport;
  readonly membership: ClusterMembership;
  readonly fitness: FitnessMonitor;
  readonly #foundation: NodeBaseResources;
  readonly #nodeId: number;
  readonly #startMs: number;
  readonly #neighbours: ConnectivityProber;
  readonly #incarnations = new DuplicateNodeDetector();
  readonly #caughtUp = new CaughtUpReplicas();
  #machinery: NodeComponents | undefined;
  #handover: LeadershipHandover | undefined;
  #operators: OperatorServices | undefined;
  #isStopping = false;
  #isClosed = false;
  /**
   * True until this node has checked, and if necessary updated, its record in the nodes document.
   */
  #isSettling = true;

  constructor(foundation: NodeBaseResources) {
    const { options, directory, engine, transport, bootstrapped } = foundation;
    const { identity } = directory;
    this.#foundation = foundation;
    this.#nodeId = identity.nodeId;
    this.#startMs = options.clock.monotonicMs();
    this.engine = engine;
    this.transport = transport;
    this.fitness = foundation.fitness;
    const { address, roles, location, machine } = buildNodeRegistration(options, directory);
    this.membership = new ClusterMembership({
      identity,
      description: { address, roles, location, machine },
      peers: transport,
      onListenerFailed: (error) => options.logger.error("A listener failed", { error }),
      onLocationKept: (kept) => {
        const text =
          "No location is configured, so the node keeps its last one. Set another to change it";
        options.logger.warn(text, { location: kept });
      },
    });
    this.#neighbours = new ConnectivityProber({
      calls: transport,
      peers: transport,
      membership: this.membership,
      seedAddresses: otherSeedAddresses(options),
      conditions: options.conditions ?? NOOP_CONDITIONS,
      clock: options.clock,
      scheduler: options.scheduler,
    });
    this.membership.meet(bootstrapped?.nodes ?? []);
  }

  get calls(): NodeCalls {
    return this.transport;
  }

  get table(): PartitionTable {
    return assertPresent(this.#parts.documents.table, "a started node has a partition table");
  }

  get metadata(): Metadata {
    return this.#parts.metadata;
  }

  get storageState(): LogStorageState {
    return this.#machinery?.multiRaft.storageState ?? "ready";
  }

  get format(): number {
    return this.#foundation.directory.formatVersion;
  }

  watchTable(callback: (table: PartitionTable) => void): () => void {
    return this.#parts.documents.watchTable(callback);
  }

  statistics(): ClusterStatistics {
    const { multiRaft } = this.#parts;
    return {
      proposedRecords: multiRaft.proposedRecords,
      proposedBytes: multiRaft.proposedBytes,
      appliedRecords: multiRaft.appliedRecords,
      appliedBytes: multiRaft.appliedBytes,
      pendingBytes: multiRaft.pendingBytes,
      segmentCount: multiRaft.store.segmentCount,
    };
  }

  partitions(): readonly PartitionLog[] {
    return this.#machinery?.replicaManager.replicas() ?? [];
  }

  groups(): readonly ReplicaStatus[] {
    const replicas = this.#machinery?.multiRaft.replicas() ?? [];
    return replicas.map((each) => this.#foundation.repair.correctStatus(each.group, each.status()));
  }

  /** Returns the nodes that share groups with this node; `undefined` while it starts. */
  closeNodes(): ReadonlySet<number> | undefined {
    return this.#machinery && findGroupPeerNodes(this.#machinery.multiRaft.replicas());
  }

  replicaStatus(): readonly ReplicaReport[] {
    const reports = this.#machinery ? buildReplicaReports(this.#machinery.multiRaft) : [];
    return reports.map((each) => this.#foundation.repair.correctStatus(each.partitionId + 1, each));
  }

  /** Returns this node's status report, for the controller and for operators. */
  report(): NodeReport {
    const { directory, options } = this.#foundation;
    return {
      nodeId: this.#nodeId,
      nodeName: directory.identity.nodeName,
      generation: directory.identity.generation,
      uptimeMs: Math.round(options.clock.monotonicMs() - this.#startMs),
      storageState: this.#foundation.repair.isDamaged ? "damaged" : this.storageState,
      isStopping: this.#isStopping,
      isStarting: options.isStarting?.() ?? false,
      tableVersion: this.#machinery?.documents.placement?.version ?? 0,
      replicas: this.replicaStatus(),
      clockMs: options.clock.nowMs(),
      ...splitNoticeConditions(options.conditions?.list() ?? []),
      format: FORMAT_VERSION,
      vitals: this.fitness.vitals(),
      electionMs: electionMsOf(options.timing),
    };
  }

  async catchUp(): Promise<MissingVotes> {
    const { multiRaft, documents, metadataReplica, liveness } = this.#parts;
    await Promise.all(multiRaft.replicas().map((replica) => this.#caughtUp.catchUp(replica)));
    const target = targetMembershipOf(documents, metadataReplica.status(), liveness);
    return findMissingVotes({
      self: this.membership.self,
      nodes: assertPresent(documents.nodes, "a started node knows the nodes").nodes,
      placement: assertPresent(documents.placement, "a started node has a partition table"),
      metadataVoters: assertPresent(target, "the nodes determine the metadata's voters").voters,
      isAlive: liveness.isAlive,
      caughtUp: this.groups().filter(({ group }) => this.#caughtUp.has(multiRaft.replica(group))),
    });
  }

  async drainLeadership(deadlineMs: number): Promise<void> {
    this.#isStopping = true;
    await this.#handover?.drain(deadlineMs);
  }

  async rebuildReplica(partitionId: number): Promise<void> {
    const operators = assertPresent(this.#operators, "a started node answers operators");
    await operators.recovery.rebuild({ partitionId, nodeId: this.#nodeId });
  }

  /**
   * Starts the metadata group, waits for the cluster's documents, and starts the partitions that
   * are placed here.
   */
  async start(): Promise<void> {
    const { options, directory, bootstrapped, seed } = this.#foundation;
    const machinery = await NodeComponents.open(this.#foundation, {
      membership: this.membership,
      started: this,
      isStopping: () => this.#isStopping,
      onDiskFull: () => this.#handover?.yieldIfUnable(),
      handOver: async (deadlineMs) => this.#handover?.drain(deadlineMs),
      onNodes: (nodes) => this.#takeNodes(nodes),
    });
    this.#machinery = machinery;
    const parts = {
      ...this.#foundation,
      multiRaft: machinery.multiRaft,
      membership: this.membership,
    };
    this.#handover = new LeadershipHandover(parts);
    monitorNode(parts, this.#handover, () => this.#isStopping || this.#foundation.repair.isDamaged);
    this.#addServices(machinery);
    const { documents, group, metadata } = machinery;
    const known = documents.follow(metadata);
    const provisioned = bootstrapped?.provisioned;
    const founder = { options, directory, group, metadata, documents, provisioned, seed };
    void this.#writeNodes(founder);
    machinery.poke();
    // After a crash, the store may hold the nodes of a time when the cluster was smaller.
    const { commit } = machinery.metadataReplica.log.hardState;
    await this.#wait(known.then(() => group.whenApplied(commit)));
    this.#neighbours.start();
    await this.#waitForTime();
    machinery.followsTable = true;
    directory.setProvisioned();
    const placement = assertPresent(documents.placement, "the partition table is known");
    await machinery.replicaManager.follow(placement, false);
    if (seed !== undefined) markRestoreFinished(directory);
    void this.#settle(machinery);
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    await this.stop();
    const { options, directory } = this.#foundation;
    if (typeof options.engine === "function") await this.engine.close();
    directory.close();
  }

  /** Stops the groups and the connections; engine and directory stay open. */
  async stop(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.fitness.close();
    this.#handover?.close();
    this.#neighbours.close();
    this.membership.close();
    await this.#machinery?.close();
    await this.transport.close();
    // The engine may be closed next, so wait for open snapshot images, which read from it.
    await this.#machinery?.multiRaft.whenImagesClosed();
    await this.#foundation.repair.close();
  }

  /** Returns the error with which to refuse another node, or `undefined` if it may take part. */
  refusalOf(identity: NodeIdentity): ClusterError | undefined {
    const { nodeId } = identity;
    const isBurnt = this.#machinery?.documents.nodes?.burntIds.includes(nodeId) === true;
    return isBurnt ? removed(nodeId) : this.#incarnations.refusalOf(identity);
  }

  /**
   * Returns the id of the backup or snapshots from which the cluster was restored, if any, from
   * this node's copy of the metadata.
   */
  async seedOrigin(): Promise<string | undefined> {
    return this.#machinery && readRestoreOrigin(this.#machinery.metadata);
  }

  /** Handles a call of the service `cluster.join`. */
  answerJoin(payload: Uint8Array): Promise<Uint8Array> {
    if (this.#machinery === undefined) {
      throw new ClusterError("NOT_LEADER", "This node is still starting; try again");
    }
    return this.#machinery.admission.answer(payload);
  }

  /**
   * Waits for the cluster's documents, and warns periodically. They arrive with the first contact
   * with the metadata leader.
   */
  async #wait(known: Promise<void>): Promise<void> {
    const { logger, scheduler, conditions } = this.#foundation.options;
    let next: ScheduledCall | undefined;
    const wait = (): void => {
      next = scheduler.after(WAIT_LOG_INTERVAL_MS, () => {
        const nodes = this.transport
          .peers()
          .filter(({ nodeId }) => !this.transport.isAlive(nodeId));
        const addresses = nodes.map(({ address }) => address);
        const silent = addresses.length === 0 ? "" : `; no connection to ${addresses.join(", ")}`;
        const detail = `for the metadata of the cluster${silent}`;
        conditions?.report("START_WAITS", { detail });
        logger.warn("Still waiting for the metadata of the cluster", { unreachable: addresses });
        wait();
      });
    };
    wait();
    try {
      await known;
    } finally {
      next?.cancel();
      conditions?.clear("START_WAITS");
    }
  }

  /** Only the metadata group runs meanwhile, and it stamps no time. */
  async #waitForTime(): Promise<void> {
    const { options } = this.#foundation;
    const { clocks, conditions, scheduler } = options;
    let records: readonly Uint8Array[] | undefined;
    for (let looks = 0; clocks?.knowsTime(this.membership) === false; looks++) {
      throwIfStartAborted(options);
      const delayMs = backoffMs(CLOCK_BACKOFF, looks);
      if (delayMs === CLOCK_BACKOFF.maxMs) {
        records ??= readLastRecords(this.#parts.multiRaft.store);
        conditions?.report("START_WAITS", { detail: clocks.describeWait(records) });
      }
      await sleep(scheduler, delayMs);
    }
    conditions?.clear("START_WAITS");
  }

  get #parts(): NodeComponents {
    return assertPresent(this.#machinery, "a started node runs groups");
  }

  #addServices(machinery: NodeComponents): void {
    const { multiRaft, controller } = machinery;
    this.transport.register(NODE_REPORT_SERVICE, async () => encodeNodeReport(this.report()));
    this.transport.register(REPLICA_SIZE_SERVICE, () =>
      handleReplicaSize(this.#foundation.engine, this.replicaStatus()),
    );
    this.transport.register(TRANSFER_LEADER_SERVICE, async (payload) =>
      handleLeaderTransfer(multiRaft, payload),
    );
    this.transport.register(RECOVER_ALONE_SERVICE, async (payload) => {
      const { partitionId, voters } = decodeJson(payload) as {
        partitionId: number;
        voters?: readonly number[];
      };
      // Catch up with the latest partition table first. With an older table, the recovered replica
      // would add the lost replicas to its group again.
      await machinery.metadata.getLatest(PARTITION_TABLE_DOCUMENT);
      await machinery.replicaManager.recoverAlone(partitionId, voters);
      return encodeJson({});
    });
    const { clusterName, scheduler, describeProgram, secretDocuments } = this.#foundation.options;
    const given = { clusterName, scheduler, describeProgram, secretDocuments };
    this.#operators = new OperatorServices({ cluster: this, controller, ...given });
    this.#operators.register(this.transport);
  }

  #takeNodes({ nodes, burntIds, format = BASELINE_FORMAT_VERSION }: NodesDocument): void {
    const { options, directory } = this.#foundation;
    if (burntIds.includes(this.#nodeId)) options.onFatal(removed(this.#nodeId));
    if (format > FORMAT_VERSION) options.onFatal(outdated(format));
    else directory.raiseFormat(format);
    this.membership.update(nodes, burntIds);
    const own = nodes.find(({ nodeId }) => nodeId === this.#nodeId);
    if (own === undefined || own.storageState === "gone" || this.#isSettling) return;
    // Register again if this node's record is out of date: a node of an earlier version drops
    // unknown fields when it edits the nodes document.
    if (!this.#isRegisteredAs(own)) void this.#settle(this.#parts);
  }

  /**
   * Writes the nodes document after this node has created or recovered the cluster. Retries until
   * that succeeds.
   */
  #writeNodes(founder: InitialMetadataOptions): Promise<void> {
    const { logger } = founder.options;
    return this.#retryUntilDone(
      async () => {
        await Promise.all([writeInitialMetadata(founder), markLostNodesGone(founder)]);
      },
      (error) => logger.warn("Could not update the cluster membership; retrying", { error }),
    );
  }

  /**
   * Updates this node's registration and, on a single node, the storage format. It then reads the
   * partition table linearizably, and applies it. Retries until that succeeds.
   */
  #settle(machinery: NodeComponents): Promise<void> {
    this.#isSettling = true;
    const { logger } = this.#foundation.options;
    const { metadata, replicaManager, documents } = machinery;
    return this.#retryUntilDone(
      async () => {
        await this.#refreshRegistration(machinery);
        this.#isSettling = false;
        await this.#upgradeFormatIfAlone(machinery);
        await metadata.getLatest(PARTITION_TABLE_DOCUMENT);
        if (documents.placement === undefined || this.#isClosed) return;
        replicaManager.follow(documents.placement, true).catch(() => undefined);
      },
      (error) => logger.debug("The metadata has no leader yet", { error }),
    );
  }

  /** Retries the action until it succeeds or the node stops. */
  async #retryUntilDone(
    action: () => Promise<void>,
    onFailed: (error: unknown) => void,
  ): Promise<void> {
    const { scheduler } = this.#foundation.options;
    for (let retries = 0; !this.#isClosed; retries++) {
      try {
        await action();
        return;
      } catch (error) {
        if (this.#isClosed) return;
        onFailed(error);
      }
      await sleep(scheduler, backoffMs(BACKOFF, retries));
    }
  }

  /**
   * Enables the newest format if this is the only node. Other nodes might still run an earlier
   * version, so in a larger cluster an operator finishes the upgrade.
   */
  async #upgradeFormatIfAlone({ documents }: NodeComponents): Promise<void> {
    const { nodes } = documents;
    if (nodes === undefined || this.format >= FORMAT_VERSION) return;
    if (isOnlyNode(nodes, this.#nodeId)) await enableNewestFormat(this);
  }

  /** Registers again if this node's record in the nodes document differs from its configuration. */
  async #refreshRegistration({ documents, admission }: NodeComponents): Promise<void> {
    const { options, directory } = this.#foundation;
    const registration = buildNodeRegistration(options, directory);
    const record = documents.nodes && findNode(documents.nodes, this.#nodeId);
    if (!this.#isRegisteredAs(record)) await admission.register(registration);
  }

  #isRegisteredAs(record: NodeRecord | undefined): boolean {
    const { options, directory } = this.#foundation;
    const registration = buildNodeRegistration(options, directory);
    return (
      record?.address === registration.address &&
      record.location === (registration.location || record.location) &&
      record.machine === registration.machine &&
      record.directoryId === registration.directoryId &&
      record.roles.join() === registration.roles.join()
    );
  }
}

function outdated(format: number): ClusterError {
  const text =
    `The cluster writes format ${format}, and this build knows format ${FORMAT_VERSION}. ` +
    "Start the build that the other nodes run";
  return new ClusterError("FORMAT_UNSUPPORTED", text, { details: { format } });
}

function removed(nodeId: number): ClusterError {
  return new ClusterError("NODE_REMOVED", `Node ${nodeId} was removed from the cluster`, {
    details: { nodeId },
  });
}
