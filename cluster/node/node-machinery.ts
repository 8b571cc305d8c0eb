import { ClusterError } from "#base/cluster-error";
import type { KeyValueEngine } from "#engine";
import { EMPTY_CONF_STATE } from "#raft";
import type { NodeTransport } from "#transport";
import type { ClusterOptions, EarlyClusterComponents } from "../cluster-options.ts";
import type { FitnessMonitor } from "../fitness/fitness-monitor.ts";
import { writingPeers } from "../fitness/writing-peers.ts";
import { NodeAdmission } from "../formation/admission.ts";
import type { BootstrapResult } from "../formation/bootstrap.ts";
import type { StagedRestore } from "../formation/cluster-seed.ts";
import type { ClusterMembership } from "../membership/cluster-membership.ts";
import { type DataDirectory, SPLIT_PROPOSALS_FORMAT } from "../membership/data-directory.ts";
import type { NodesDocument } from "../membership/nodes-document.ts";
import { EngineMetadataStore } from "../metadata/engine-metadata-store.ts";
import { MetadataGroup } from "../metadata/metadata-group.ts";
import { ReplicatedMetadata } from "../metadata/replicated-metadata.ts";
import { isLoneVoter } from "../multiraft/lone-member.ts";
import { MultiRaft } from "../multiraft/multi-raft.ts";
import type { Replica } from "../multiraft/replica.ts";
import type { ReplicaStatus } from "../multiraft/replica-status.ts";
import { ClusterDocuments } from "../placement/cluster-documents.ts";
import { PlacementController, requestNodeReports } from "../placement/controller.ts";
import { replicaCanLead } from "../placement/node-report.ts";
import { RaftGroupController, type TargetMembership } from "../placement/raft-group-controller.ts";
import { METADATA_GROUP } from "../placement/replica-locations.ts";
import { ReplicaManager } from "../placement/replica-manager.ts";
import type { StoreRepair } from "../repair/store-repair.ts";
import {
  maySpareLeaving,
  type NodeLiveness,
  targetMembershipOf,
  targetMembershipVersion,
} from "./group-targets.ts";
import { deferToNextLoopTurn } from "./runtime.ts";
import { placementSettingsOf, raftLimits } from "./timing.ts";

/** The parts of a node that exist before its groups start. */
export interface NodeBaseResources {
  readonly options: ClusterOptions;
  readonly directory: DataDirectory;
  readonly engine: KeyValueEngine;
  readonly transport: NodeTransport;
  readonly fitness: FitnessMonitor;
  readonly repair: StoreRepair;
  /** The result of joining or creating a cluster; `undefined` for a member that restarts. */
  readonly bootstrapped: BootstrapResult | undefined;
  /**
   * The initial data of the partitions, if this node creates the cluster by restoring snapshots.
   */
  readonly seed: StagedRestore | undefined;
}

export interface NodeComponentsHost {
  readonly membership: ClusterMembership;
  /** The parts of the cluster that state machines may use. */
  readonly started: EarlyClusterComponents;
  /** Called when the log's disk becomes full, and when it has space again. */
  onDiskFull(): void;
  /** True while the node hands over its leaderships before it stops. */
  isStopping(): boolean;
  /** Transfers the leaderships of this node, within `deadlineMs`. */
  handOver(deadlineMs: number): Promise<void>;
  /** Called after the nodes of the cluster have changed. */
  onNodes(nodes: NodesDocument): void;
}

/**
 * The background components of a node: its Raft groups, the metadata, and the controllers that
 * reconcile them with the cluster's documents. `ClusterNode` opens and closes it.
 */
export class NodeComponents {
  readonly multiRaft: MultiRaft;
  readonly documents: ClusterDocuments;
  readonly metadataReplica: Replica;
  readonly group: MetadataGroup;
  readonly metadata: ReplicatedMetadata;
  readonly controller: PlacementController;
  readonly groupController: RaftGroupController;
  readonly replicaManager: ReplicaManager;
  readonly admission: NodeAdmission;
  readonly liveness: NodeLiveness;
  /** No change of the partition table starts a replica before the node sets this. */
  followsTable = false;

  private constructor(
    foundation: NodeBaseResources,
    host: NodeComponentsHost,
    groups: { readonly multiRaft: MultiRaft; readonly documents: ClusterDocuments } & MetadataParts,
  ) {
    this.multiRaft = groups.multiRaft;
    this.documents = groups.documents;
    this.metadataReplica = groups.replica;
    this.group = groups.group;
    this.metadata = groups.metadata;
    this.controller = this.#createController(foundation, host);
    this.liveness = {
      isAlive: (nodeId) => foundation.transport.isAlive(nodeId),
      isGone: (record) => this.controller.isGone(record),
    };
    this.groupController = this.#createGroupController(foundation);
    this.replicaManager = this.#createReplicaManager(foundation, host);
    this.admission = this.#createAdmission(foundation, host);
  }

  /**
   * Opens the log, and starts the metadata group with the documents that this node has.
   *
   * @throws ClusterError `LOG_CORRUPTED`, `DATA_DIRECTORY_MISMATCH`
   */
  static async open(
    foundation: NodeBaseResources,
    host: NodeComponentsHost,
  ): Promise<NodeComponents> {
    let machinery: NodeComponents | undefined;
    const documents = new ClusterDocuments({
      onNodes: (nodes) => host.onNodes(nodes),
      onTable: (table) => {
        // Ignore a rejection: `follow` logs and retries its failures itself.
        if (machinery?.followsTable)
          machinery.replicaManager.follow(table, false).catch(() => undefined);
      },
      onChange: () => machinery?.poke(),
    });
    const multiRaft = await openGroups(foundation, host, documents);
    try {
      assertKeepsItsLog(foundation.directory, multiRaft);
      const parts = await openMetadata(foundation, multiRaft, () => machinery?.poke());
      machinery = new NodeComponents(foundation, host, { multiRaft, documents, ...parts });
      const { repair, transport } = foundation;
      repair.attach({ multiRaft, transport, documents, handOver: host.handOver });
      repair.startReplica(parts.replica, parts.group);
      return machinery;
    } catch (error) {
      await multiRaft.close();
      throw error;
    }
  }

  /**
   * Makes the group and placement controllers run now instead of at their next interval. Call it
   * after any change.
   */
  poke(): void {
    this.groupController.poke();
    this.controller.poke();
  }

  async close(): Promise<void> {
    this.controller.close();
    this.groupController.close();
    this.metadata.close();
    this.documents.close();
    await this.replicaManager.close();
    await this.multiRaft.close();
  }

  #createController({ options, transport }: NodeBaseResources, host: NodeComponentsHost) {
    const { clock, scheduler, logger } = options;
    return new PlacementController({
      metadata: this.metadata,
      membership: host.membership,
      calls: transport,
      clock,
      scheduler,
      logger,
      settings: placementSettingsOf(options.timing),
      conditions: options.conditions,
      defaultReplication: options.defaultReplication,
      isLeader: () => this.metadataReplica.isLeader && !host.isStopping(),
      metadataVoters: () => this.metadataReplica.status().confState.voters,
    });
  }

  #createGroupController({ options, transport }: NodeBaseResources): RaftGroupController {
    const { clock, scheduler, logger } = options;
    const { liveness } = this;
    return new RaftGroupController({
      replicas: () => this.multiRaft.replicas(),
      targetOf: (status) => {
        const target = targetMembershipOf(this.documents, status, liveness);
        return target !== undefined && this.#mayGrow(status, target) ? target : undefined;
      },
      versionOf: (group) => targetMembershipVersion(this.documents, group),
      isAlive: liveness.isAlive,
      mayShrink: (group, change) => {
        if (group === METADATA_GROUP) return true;
        const status = this.multiRaft.replica(group)?.status();
        if (!status || !maySpareLeaving(this.documents, status, liveness)) return false;
        return options.mayShrink?.(group - 1, change) ?? true;
      },
      mayLead: async (group, nodeId) => {
        const [report] = await requestNodeReports(transport, [nodeId]);
        return report !== undefined && replicaCanLead(report, group - 1);
      },
      clock,
      scheduler,
      logger,
    });
  }

  /**
   * Whether a group may add members now. A sole member of the metadata group first compacts its
   * log, so that new members start from a snapshot. After an unsafe recovery, their own logs may
   * hold an obsolete membership.
   */
  #mayGrow(
    { group, term, confState }: ReplicaStatus,
    { voters, learners }: TargetMembership,
  ): boolean {
    if (group !== METADATA_GROUP) return true;
    const { replicaId, log } = this.metadataReplica;
    const isAlone = isLoneVoter(confState, replicaId) && confState.learners.length === 0;
    if (!isAlone || voters.length + learners.length < 2) return true;
    if (log.compacted.term === term) return true;
    this.group.compact();
    return false;
  }

  #createReplicaManager(foundation: NodeBaseResources, host: NodeComponentsHost): ReplicaManager {
    const { options, directory, seed } = foundation;
    const { nodeId, isProvisioned } = directory.identity;
    return new ReplicaManager({
      nodeId,
      multiRaft: this.multiRaft,
      scheduler: options.scheduler,
      logger: options.logger,
      hasHistory: isProvisioned,
      seedOf: (partitionId) =>
        seed?.partitions.find((candidate) => candidate.partitionId === partitionId),
      createStateMachine: (partitionId, log) =>
        options.createStateMachine(partitionId, log, host.started),
      startReplica: (replica, machine) => foundation.repair.startReplica(replica, machine),
      dropStateMachine: async (partitionId) => options.dropStateMachine?.(partitionId),
      onChange: () => this.groupController.poke(),
    });
  }

  #createAdmission(
    { directory, transport }: NodeBaseResources,
    host: NodeComponentsHost,
  ): NodeAdmission {
    return new NodeAdmission({
      calls: transport,
      metadata: this.metadata,
      clusterFingerprint: host.membership.clusterFingerprint,
      nodeId: directory.identity.nodeId,
      leaderNode: () => this.metadataReplica.leaderNode,
      isSurelyDead: (nodeId) => this.controller.isSurelyDead(nodeId),
    });
  }
}

interface MetadataParts {
  readonly replica: Replica;
  readonly group: MetadataGroup;
  readonly metadata: ReplicatedMetadata;
}

function openGroups(
  { options, directory, transport, fitness, repair }: NodeBaseResources,
  host: NodeComponentsHost,
  documents: ClusterDocuments,
): Promise<MultiRaft> {
  const { clock, scheduler, random, logger, log, timing, metrics, platform } = options;
  return MultiRaft.open({
    logDirectory: directory.logPath,
    snapshotDirectory: directory.snapshotPath,
    ...(log?.segmentBytes === undefined ? {} : { segmentBytes: log.segmentBytes }),
    clock,
    scheduler,
    ...(platform === undefined
      ? {}
      : { disk: platform.logDisk, snapshotDisk: platform.snapshotDisk }),
    defer: platform?.defer ?? deferToNextLoopTurn,
    random,
    logger,
    transport,
    peers: writingPeers(transport, fitness),
    fitness,
    snapshotTransport: repair.divertImages(transport),
    replicas: documents.locations,
    limits: { ...raftLimits(log, timing), ...options.groupLimits },
    ...(timing?.tickMs === undefined ? {} : { tickMs: timing.tickMs }),
    metrics,
    writesParts: () => directory.formatVersion >= SPLIT_PROPOSALS_FORMAT,
    onLogWritten: (batch) => {
      fitness.disk.noteWrite(batch.bytes, batch.durationMs);
      options.onLogWritten?.(batch);
    },
    onDiskFull: () => host.onDiskFull(),
    onFatal: (error) => options.onFatal(error),
  });
}

async function openMetadata(
  { options, directory, engine, transport }: NodeBaseResources,
  multiRaft: MultiRaft,
  onLeadership: () => void,
): Promise<MetadataParts> {
  const { clock, scheduler, logger } = options;
  const { nodeId, isFounder, generation } = directory.identity;
  // The node that created the cluster is the metadata group's first voter. All other nodes learn
  // the members from the leader.
  const bootstrap = { ...EMPTY_CONF_STATE, voters: isFounder ? [nodeId] : [] };
  const replica = multiRaft.addReplica(METADATA_GROUP, nodeId, bootstrap);
  const group = await MetadataGroup.load({
    store: new EngineMetadataStore(engine),
    log: replica,
    logger,
    requester: `${nodeId}:${generation}`,
    onLeadership,
  });
  const { lostNodes } = options.recoverMetadata ?? {};
  if (lostNodes !== undefined && isLacking(replica, lostNodes)) {
    logger.warn("Unsafe recovery: this node is now the only metadata voter", { nodeId });
    await multiRaft.leaveOthersBehind(replica, group.appliedIndex);
  } else if (lostNodes !== undefined) {
    logger.warn("The metadata is not recovered: none of the lost nodes votes on it", { lostNodes });
  }
  const metadata = new ReplicatedMetadata({
    group,
    log: replica,
    calls: transport,
    nodeId,
    clock,
    scheduler,
  });
  return { replica, group, metadata };
}

/**
 * Whether `recoverMetadata` should make this replica the metadata group's only member: it is the
 * only voter, or a lost node still votes. A restart with that option still set thus keeps the
 * voters that joined after the recovery.
 */
function isLacking({ log, replicaId }: Replica, lostNodes: readonly number[]): boolean {
  const { voters, votersOutgoing } = log.configurations.at(-1)?.confState ?? EMPTY_CONF_STATE;
  const isAlone = isLoneVoter({ voters, votersOutgoing }, replicaId);
  return isAlone || [...voters, ...votersOutgoing].some((nodeId) => lostNodes.includes(nodeId));
}

/**
 * Throws if this node has taken part in a cluster but its log is gone. A replica that lost its log
 * must not vote again under its old id.
 */
function assertKeepsItsLog({ identity, logPath }: DataDirectory, multiRaft: MultiRaft): void {
  if (!identity.isProvisioned || multiRaft.store.has(METADATA_GROUP)) return;
  throw new ClusterError(
    "DATA_DIRECTORY_MISMATCH",
    `The log in "${logPath}" is gone, but this node has taken part in a cluster. Restore the ` +
      "whole data directory, or empty it: the node then starts anew, under another id",
  );
}
