import type { Clock, Scheduler } from "#base/clock";
import type { Conditions } from "#base/conditions";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { KeyRange, KeyValueEngine } from "#engine";
import type { PartitionTable } from "#partitioning";
import type { LinkSecurity, NodeCalls, NodeTransport, NodeTransportOptions } from "#transport";
import type { ClockComparer, Fitness, ServerVitals } from "./fitness/fitness.ts";
import type { LogDisk } from "./log-store/log-disk.ts";
import type { DirectoryFiles } from "./membership/directory-files.ts";
import type { Membership } from "./membership/membership.ts";
import type { Metadata } from "./metadata/metadata.ts";
import type { PartitionLog } from "./multiraft/partition-log.ts";
import type { RaftMetrics } from "./multiraft/raft-metrics.ts";
import type { ReplicaLimits } from "./multiraft/replica-host.ts";
import type { ReplicaStatus } from "./multiraft/replica-status.ts";
import type { StateMachine } from "./multiraft/state-machine.ts";
import type { MissingVotes } from "./placement/missing-votes.ts";
import type { ReplicaReport } from "./placement/node-report.ts";
import type { Replication } from "./placement/replication.ts";

/** A node's access to the disk and the event loop. Simulations supply their own implementation. */
export interface NodePlatform {
  /**
   * Reads and writes the small files at the top of the data directory. It replaces the real file
   * system.
   */
  readonly files: DirectoryFiles;
  readonly logDisk: LogDisk;
  readonly snapshotDisk: LogDisk;
  /** Runs a function in the next turn of the event loop, after pending I/O has been handled. */
  readonly defer: (run: () => void) => void;
}

/** The state of one partition that a new cluster starts with. */
export interface PartitionSeedData {
  readonly partitionId: number;
  /** Log index at which the partition's snapshot was taken. The new log continues after it. */
  readonly index: number;
  /**
   * The Raft term of the last log entry in the snapshot, or a later term. The new cluster uses only
   * higher terms.
   */
  readonly term: number;
  /**
   * Streams the partition's snapshot, in the format that the state machine wrote. It is read only
   * once.
   */
  chunks(): AsyncIterable<Uint8Array>;
  /**
   * Called when reading the snapshot has failed. Returns another snapshot to try, or `undefined`.
   */
  replacement?(error: unknown): Promise<PartitionSeedData | undefined>;
}

/** The initial data of a new cluster that does not start empty, such as a restored backup. */
export interface ClusterSeedData {
  /**
   * Identifies the source of the data. Nodes that are given the same origin belong to one cluster.
   */
  readonly origin: string;
  /**
   * Set if the backed-up cluster was itself restored: the `origin` of that earlier restore. If a
   * running cluster has this origin, the node joins it instead of restoring.
   */
  readonly formerOrigin?: string | undefined;
  readonly partitionCount: number;
  /**
   * The application's metadata documents. The cluster reads this field after it has read all
   * partition snapshots.
   */
  readonly documents: readonly { readonly name: string; readonly contents: Uint8Array }[];
  /** The snapshots of the partitions to restore. Partitions that are left out start empty. */
  readonly partitions: readonly PartitionSeedData[];
}

/**
 * Finds the initial data of a new cluster, such as a backup, and writes its partition snapshots
 * into a node's storage engine.
 */
export interface RestoreDataSource {
  find(): Promise<ClusterSeedData>;
  /**
   * Durably replaces a partition's rows with its snapshot. It is called before any state machine
   * runs.
   */
  write(
    engine: KeyValueEngine,
    partition: PartitionSeedData,
    partitionCount: number,
  ): Promise<void>;
}

export interface ClusterLogOptions {
  /** Size of one segment file in bytes; default 64 MiB. */
  readonly segmentBytes?: number;
  /**
   * The most payload bytes per Raft group that may wait to be written or applied; default 32 MiB.
   */
  readonly pendingBytesMax?: number;
}

/** Timeouts and intervals of a cluster. The defaults suit nodes in one region. */
export interface ClusterTiming {
  /** Length of a Raft tick in milliseconds, for all groups. */
  readonly tickMs: number;
  /**
   * Ticks without contact from the leader before a follower campaigns; randomized in [n, 2n). The
   * silence after which a node counts as down follows from it.
   */
  readonly electionTicks: number;
  /** Milliseconds for each step of a first attempt to connect to a node; default 1 s. */
  readonly connectMs: number;
  readonly heartbeatTicks: number;
  /** Time after which the replicas of a dead node are replaced; default ten minutes. */
  readonly replicaDeadAfterMs: number;
  /**
   * Time for which leader balancing passes over a node that has come back up; default one minute.
   * The node can still become a leader through an election, a pin or another node's drain.
   */
  readonly returnCooldownMs: number;
  /** Milliseconds between two rounds of leader balancing; zero turns balancing off. */
  readonly leaderBalanceIntervalMs: number;
  /** Time to wait for the expected nodes before creating the first partition table; default 5 s. */
  readonly provisionWaitMs: number;
  /** Milliseconds between two rounds of the placement controller. */
  readonly roundMs: number;
  /**
   * How long a joining node waits for another node with the same name to die, before it gives up;
   * default 10 s.
   */
  readonly nameTakenMs: number;
  /**
   * With `autoProvision`, the time that a seed node must be down before this node assumes that the
   * seed has no cluster.
   */
  readonly seedSilenceMs: number;
  /**
   * Startup fails if no cluster admits the node within this time; default five minutes. The choice
   * of the node that creates the cluster ignores nodes that are silent for a fifth of this time.
   */
  readonly initializationMs: number;
}

/** A node's startup progress. It is `awaiting-provisioning` until a cluster exists to join. */
export type StartPhase = "awaiting-provisioning" | "joining" | "starting" | "running";

/**
 * Opens the engine in a directory. The engine calls `onDamage` when it cannot write, and
 * `format` for the newest format that it may write.
 */
export type EngineFactory = (
  directory: string,
  host: { onDamage(error: Error): void; format(): number },
) => Promise<KeyValueEngine>;

/** What a node needs to replace a damaged store; see `repair/README.md`. */
export interface StoreRepairOptions {
  /** Returns the range that holds all rows of a partition. */
  keysOfPartition(partitionId: number): KeyRange;
  hasFolder(path: string): boolean;
  /** Renames the folder of an engine. The change is durable on return. */
  renameFolder(from: string, to: string): void;
  removeFolder(path: string): void;
  /** Returns the size of an engine's folder, and the free space beside it. */
  spaceOf(path: string): { readonly usedBytes: number; readonly freeBytes: number };
  /**
   * Called when the store is known to be damaged. The program should pass any later fatal error to
   * `prepareRestart`. If that returns true, it has released the data directory, and the program
   * should start again.
   */
  onDamaged(prepareRestart: (error: unknown) => boolean): void;
  /** Resolves when a restart repeats no work. The restart follows in any case. */
  finishSteps(): Promise<void>;
}

export interface ClusterOptions {
  /**
   * The directory that holds the marker file, the lock, the log and (with an engine factory) the
   * store. It is created if it is missing.
   */
  readonly dataDirectory: string;
  readonly nodeName: string;
  readonly clusterName: string;
  /**
   * Address at which other nodes reach this node, as `host:port` or URL. Without it, the node has
   * no peers.
   */
  readonly advertisedAddress?: string | undefined;
  /** Addresses of some nodes of the cluster. They may include this node's own address. */
  readonly seedAddresses?: readonly string[];
  /**
   * Whether to create a cluster when no seed node belongs to one. If unset, the nodes that know of
   * each other wait until all have responded, and choose one node to create it.
   */
  readonly autoProvision?: boolean | undefined;
  /**
   * The node id that this node must get. The node is refused if that id belongs or belonged to
   * another data directory.
   */
  readonly forceNodeId?: number | undefined;
  /**
   * This node's roles. Only a node with both `worker` and `log-server` holds partition replicas.
   */
  readonly roles?: readonly string[];
  /** Failure domain, as region or region.zone. */
  readonly location?: string | undefined;
  /**
   * Identifies this node's machine, by the name of the first node on it. Left out if this node is
   * alone on its machine.
   */
  readonly machine?: string | undefined;
  /** Number of partitions of a new cluster; default 12. Ignored once the cluster exists. */
  readonly partitionCount?: number;
  /** Replication of a new cluster only. The default is 2 from three machines on, else 1. */
  readonly defaultReplication?: Replication | undefined;
  /**
   * Last resort after a majority of the metadata group is permanently lost: this node continues as
   * the group's only member, and `lostNodes` are given up. Set it for a single start of the node
   * with the longest log.
   */
  readonly recoverMetadata?: { readonly lostNodes: readonly number[] } | undefined;
  /**
   * The data, such as a backup, from which this node restores a new cluster. It is read once, and
   * only if the node has no cluster yet. If the node then finds a cluster that was not restored
   * from this data, it does not start.
   */
  readonly seed?: RestoreDataSource;
  /**
   * An open engine, which the caller closes after the cluster, or a factory that opens an engine in
   * a directory.
   */
  readonly engine: KeyValueEngine | EngineFactory;
  /** Without it, the node does not repair a damaged store. */
  readonly repair?: StoreRepairOptions | undefined;
  /**
   * Deletes the files of an engine that the `engine` factory created. Called before the engine is
   * opened, if an earlier start abandoned a restore.
   */
  removeEngine?(directory: string): void;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly logger: Logger;
  /**
   * The registry in which the node reports its health problems, for other nodes and operators to
   * read.
   */
  readonly conditions?: Conditions;
  /**
   * Returns true until the embedding program serves its clients. Operators see this in the status.
   */
  readonly isStarting?: () => boolean;
  /** Returns fields that the embedding program adds to the response of `cluster.status`. */
  readonly describeProgram?: () => Promise<object>;
  /** Names of the metadata documents that the RPC `metadata.get` refuses to return. */
  readonly secretDocuments?: readonly string[];
  /**
   * Returns whether a partition may drop a replica now. Polled at the partition's leader while such
   * a change is pending. New replicas start from a snapshot, so the leaving replica may have the
   * only copy of earlier entries.
   * @param change identifies the pending change: it stays the same while that change waits
   */
  readonly mayShrink?: (partitionId: number, change: string) => boolean;
  readonly log?: ClusterLogOptions;
  readonly timing?: Partial<ClusterTiming>;
  /** Aborts a start that is waiting for a cluster. The start then fails with `CLUSTER_CLOSED`. */
  readonly signal?: AbortSignal;
  /** Replaces the real disks and event loop, for simulations. */
  readonly platform?: NodePlatform;
  /** Overrides limits of the Raft groups that `log` and `timing` do not cover; for tests. */
  readonly groupLimits?: Partial<ReplicaLimits>;
  /** Protects connections between nodes; without it, they are plain text. */
  readonly security?: LinkSecurity | undefined;
  /** Returns the share of time in which this node is busy. The node sends it to its peers. */
  readonly busyShare?: () => number;
  /** Returns the deployments that this node reaches and does not. It is called for every ping. */
  readonly serverVitals?: () => ServerVitals;
  readonly clocks?: ClockComparer;
  /**
   * Creates the transport between nodes. The default uses gRPC, and loads the library on demand.
   */
  createTransport?(options: NodeTransportOptions): Promise<NodeTransport>;
  /**
   * Receives the transport during startup, as soon as it can accept connections from other nodes.
   */
  onTransport?(transport: NodeTransport): void;
  /** Called when startup enters a new phase. */
  onPhase?(phase: StartPhase): void;
  /**
   * Creates the state machine of a partition. The cluster reads its `appliedIndex` right
   * afterwards. Called again for a partition whose replica left this node and came back.
   * @param started the components that are running by then: engine, partition table, metadata
   */
  createStateMachine(
    partitionId: number,
    log: PartitionLog,
    started: EarlyClusterComponents,
  ): Promise<StateMachine>;
  /**
   * Deletes everything that a partition's state machine has stored, and resolves when that is
   * durable.
   *
   * Called after the partition's replica has left this node, and before a new replica starts. It
   * must be idempotent.
   */
  dropStateMachine?(partitionId: number): Promise<void>;
  readonly metrics: RaftMetrics;
  /** Called after each write of the log, for measurements: bytes, and time until durable. */
  onLogWritten?(batch: { readonly bytes: number; readonly durationMs: number }): void;
  /**
   * Called once when the node cannot continue (failed fsync, lost directory). It must stop the
   * process.
   */
  onFatal(error: Error): void;
}

/** The parts of `Cluster` that state machines may use before startup has finished. */
export type EarlyClusterComponents = Pick<
  Cluster,
  | "engine"
  | "table"
  | "watchTable"
  | "metadata"
  | "membership"
  | "calls"
  | "transport"
  | "format"
  | "fitness"
>;

/** Health of the log that all groups of this node share. */
export type LogStorageState = "ready" | "disk-full" | "failed";

/** Totals over all groups of this node since the process started, and the current backlog. */
export interface ClusterStatistics {
  readonly proposedRecords: number;
  readonly proposedBytes: number;
  /**
   * The number of log entries applied, including empty entries, membership changes and entries
   * replayed after a restart.
   */
  readonly appliedRecords: number;
  readonly appliedBytes: number;
  /** Payload bytes of the proposals that are accepted but not applied yet. */
  readonly pendingBytes: number;
  /** Segment files that hold live records. */
  readonly segmentCount: number;
}

/** This node's part of the running cluster. */
export interface Cluster {
  /** The newest partition table that this node has applied. */
  readonly table: PartitionTable;
  /** Calls back after every change of the table until the returned function is called. */
  watchTable(callback: (table: PartitionTable) => void): () => void;
  readonly metadata: Metadata;
  readonly membership: Membership;
  readonly calls: NodeCalls;
  readonly transport: NodeTransport;
  readonly engine: KeyValueEngine;
  readonly fitness: Fitness;
  /** State of the log's disk. Proposals are refused unless it is `ready`. */
  readonly storageState: LogStorageState;
  /** The storage format version in which records may be written. All nodes can read it. */
  readonly format: number;
  statistics(): ClusterStatistics;
  /** Returns the Raft status of this node's replicas, starting with the metadata group. */
  groups(): readonly ReplicaStatus[];
  /** Logs of the partitions that have a replica here now, by ascending id. */
  partitions(): readonly PartitionLog[];
  /**
   * Returns the status of this node's replicas in the JSON form that is sent to the placement
   * controller and operators, starting with the metadata group.
   */
  replicaStatus(): readonly ReplicaReport[];
  /**
   * Lets each replica that has a leader catch up, once after the start. Resolves with the groups
   * that still wait for this node.
   */
  catchUp(): Promise<MissingVotes>;
  /**
   * Transfers every leadership of this node to other nodes. Resolves when that is done, when no
   * other node can take over, or after `deadlineMs`. The node accepts no new leaderships
   * afterwards.
   */
  drainLeadership(deadlineMs: number): Promise<void>;
  /**
   * Replaces this node's replica of a partition because its state cannot be trusted. The replica is
   * deleted, and a replica with a new id copies the data from the others. Resolves once the
   * replacement is decided, not finished.
   * @throws ClusterError `CONFLICT` if too few other replicas exist, or the members are already
   *   changing
   */
  rebuildReplica(partitionId: number): Promise<void>;
  /**
   * Stops accepting proposals, makes accepted ones durable, and closes everything that it opened.
   */
  close(): Promise<void>;
}
