/**
 * The JSON responses of the operator services: the contract between nodes and commands. This file
 * has only types, so that a command starts without loading the cluster's code.
 *
 * Node and command may be of different versions. Each ignores the fields that it does not know. A
 * field that an earlier version omits is optional here, and its comment says what its absence
 * means.
 */
import type { Condition } from "#base/conditions";
import type { NodeInfo } from "../membership/membership.ts";
import type {
  NodeStorageState,
  ProvisionedSettings,
  WorkerState,
} from "../membership/nodes-document.ts";
import type { NodeReport, ReplicaReport } from "../placement/node-report.ts";
import type { Replication } from "../placement/replication.ts";

/** The response type of every service. */
export interface OperatorReplies {
  readonly "cluster.provision": ProvisionReply;
  readonly "cluster.status": StatusReply;
  readonly "cluster.finishUpgrade": FinishUpgradeReply;
  readonly "nodes.list": { readonly nodes: readonly ListedNodeReply[] };
  readonly "nodes.remove": { readonly nodeId: number };
  readonly "nodes.setWorkerState": ChangedNodeReply;
  readonly "nodes.setStorageState": ChangedNodeReply;
  readonly "partitions.list": PartitionsReply;
  readonly "partitions.placement": ChangedPartitionReply;
  readonly "partitions.pin": ChangedPartitionReply;
  readonly "partitions.rebuild": ChangedPartitionReply;
  readonly "partitions.transfer": TransferReply;
  readonly "partitions.unsafeRecover": RecoverReply;
  readonly "partitions.balance": { readonly controllerNode: number };
  readonly "config.get": ConfigReply;
  readonly "config.set": ChangedConfigReply;
  readonly "metadata.get": MetadataDocumentReply;
  readonly "metadata.put": { readonly isWritten: boolean; readonly version: number };
  readonly "metadata.list": { readonly names: readonly string[] };
}

/** The settings of a new cluster, and its identity unless the request was a dry run. */
export interface ProvisionReply {
  readonly settings: ProvisionedSettings;
  readonly nodeId?: number;
  readonly clusterFingerprint?: string;
}

/** The result of letting nodes write a newer format. */
export interface FinishUpgradeReply {
  readonly format: number;
  /** The format before the call. It equals `format` if nothing changed. */
  readonly previousFormat: number;
}

/** One node as the cluster knows it. */
export type NodeReply = NodeInfo;

export interface StatusNodeReply extends NodeReply {
  /** The node's own status report. Missing if the node did not respond. */
  readonly report?: NodeReport | undefined;
  /** Why a living node without a report cannot start on its store. Missing if that is unknown. */
  readonly storeConditions?: readonly Condition[] | undefined;
}

export interface ListedNodeReply extends NodeReply {
  readonly uptimeMs?: number | undefined;
  /** State of the node's disk. */
  readonly storage?: string | undefined;
  readonly isStopping: boolean;
  readonly leaders?: number | undefined;
  /** Replicas that the partition table places on the node, including leaving ones. */
  readonly replicas: number;
  /** Set if the node is drained, and the metadata has no majority yet without the drained nodes. */
  readonly isVoteNeeded?: true | undefined;
}

export interface ChangedNodeReply {
  readonly nodeId: number;
  readonly workerState?: WorkerState;
  readonly storageState?: NodeStorageState;
}

export interface ReplicaLocation {
  readonly replicaId: number;
  readonly nodeId: number;
}

/** A replica from the partition table, with its node's report if there is one. */
export interface PartitionReplicaReply extends Partial<ReplicaReport>, ReplicaLocation {
  readonly replicaId: number;
}

/** One partition: its entry in the partition table, and the state that its replicas report. */
export interface PartitionReply {
  readonly partitionId: number;
  readonly startKey: string;
  readonly endKey: string;
  readonly replicas: readonly ReplicaLocation[];
  readonly leaving: readonly ReplicaLocation[];
  readonly pinnedNode?: number | undefined;
  readonly isLeadershipFrozen: boolean;
  readonly isPlacementFrozen: boolean;
  readonly leaderNode?: number | undefined;
  readonly term?: number | undefined;
  readonly commit?: number | undefined;
  readonly isUnderReplicated: boolean;
  readonly hasQuorum: boolean;
  readonly members: readonly PartitionReplicaReply[];
}

/** All partitions, and the nodes that they are on. */
export interface PartitionsReply {
  readonly partitions: readonly PartitionReply[];
  /** The ids and names of the nodes. Older versions omit this field. */
  readonly nodes?: readonly Pick<NodeReply, "nodeId" | "nodeName">[];
}

/**
 * The reply to a change of one partition, with the partition table version that includes the
 * change.
 */
export interface ChangedPartitionReply {
  readonly partitionId: number;
  readonly version: number;
}

/** A leadership transfer that has been started. */
export interface TransferReply {
  readonly partitionId: number;
  readonly fromNode: number;
  readonly toNode: number;
}

/** A surviving replica of a partition, and the end of its log. */
export interface SurvivingReplicaReply extends ReplicaLocation {
  readonly lastTerm: number;
  readonly lastIndex: number;
}

/** The survivors of a partition, and the replica that continues alone. */
export interface RecoverReply {
  readonly partitionId: number;
  readonly survivors: readonly SurvivingReplicaReply[];
  readonly recoveredFrom: SurvivingReplicaReply;
}

/** The overall status of the cluster. */
export interface StatusReply {
  readonly clusterName: string;
  readonly clusterFingerprint: string;
  readonly answeredBy: number;
  readonly nodes: readonly StatusNodeReply[];
  /** The leader and members of the metadata group. Missing if the group has no leader. */
  readonly metadata?:
    | {
        readonly leaderNode: number;
        readonly term: number;
        readonly voters: readonly number[];
        readonly learners: readonly number[];
      }
    | undefined;
  readonly partitions: readonly PartitionReply[];
  /** A warning, set if a commit quorum has fewer nodes than the configured number of copies. */
  readonly smallQuorum?: string | undefined;
  /** The estimated size of the copies that partitions lack. Missing if it is zero or unknown. */
  readonly bytesToCopy?: number | undefined;
  /**
   * The storage format in which the nodes write. Missing from versions that write only
   * `BASELINE_FORMAT_VERSION`.
   */
  readonly format?: number;
}

/** Settings of the whole cluster. */
export interface ConfigReply {
  readonly version: number;
  readonly partitionCount: number;
  readonly replication: Replication;
  /**
   * A warning, set if the cluster has too few nodes for the configured replication. It says which
   * fault tolerance is lost.
   */
  readonly weakness?: string | undefined;
}

/** The cluster's settings after a change. */
export type ChangedConfigReply = Omit<ConfigReply, "partitionCount">;

export interface MetadataDocumentReply {
  readonly name: string;
  /** The document's version, or 0 if it does not exist. */
  readonly version: number;
  readonly base64?: string;
  /** The decoded contents. Set only for the nodes document and the partition table. */
  readonly value?: unknown;
}
