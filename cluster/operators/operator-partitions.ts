import { ClusterError } from "#base/cluster-error";
import { decodeJson, encodeJson } from "#base/json-bytes";
import { copyCountsOf } from "#base/replication-text";
import type { PartitionReplica } from "#partitioning";
import { nodesOrMachinesLabel, oneNodePerMachine } from "../membership/machines.ts";
import type { NodeInfo } from "../membership/membership.ts";
import { mayHoldReplicas } from "../membership/nodes-document.ts";
import { requestLiveNodeReports, TRANSFER_LEADER_SERVICE } from "../placement/controller.ts";
import { spreadWarning } from "../placement/failure-domains.ts";
import {
  type LeaderReport,
  leaderReportsByPartition,
  METADATA_PARTITION,
  type NodeReport,
} from "../placement/node-report.ts";
import {
  decodePartitionTable,
  PARTITION_TABLE_DOCUMENT,
} from "../placement/partition-table-codec.ts";
import {
  allReplicas,
  type PartitionPlacement,
  withReplicasOnNodes,
} from "../placement/placement-table.ts";
import {
  explainImpossibleReplication,
  REGIONS_FORMAT,
  type Replication,
  replicationWarning,
  voterCountFor,
} from "../placement/replication.ts";
import { estimateBytesToCopy } from "./copy-estimate.ts";
import type { OperatorServiceOptions } from "./operator-services.ts";
import type {
  ChangedConfigReply,
  ChangedPartitionReply,
  ConfigReply,
  OperatorReplies,
  PartitionReply,
  PartitionsReply,
  TransferReply,
} from "./replies.ts";
import { rankRecoveryCandidates, runningReplicasOf, survivorsFormQuorum } from "./survivors.ts";
import {
  editPartition,
  editPartitionTable,
  type OperatorRequestBody,
  readPartitionTable,
  readWholeNumber,
  requirePartition,
  requireReplicaOnNode,
} from "./table-editor.ts";

const CALL_TIMEOUT_MS = 3_000;

/** Handles operators' calls about partitions and cluster-wide settings. */
export class PartitionOperatorService {
  readonly #options: OperatorServiceOptions;

  constructor(options: OperatorServiceOptions) {
    this.#options = options;
  }

  async list(): Promise<PartitionsReply> {
    const { cluster } = this.#options;
    const partitions = await this.rows(await requestLiveNodeReports(cluster));
    const nodes = cluster.membership.nodes().map(({ nodeId, nodeName }) => ({ nodeId, nodeName }));
    return { partitions, nodes };
  }

  /**
   * Returns one row per partition, which combines the partition table with the reports of leader
   * and replicas.
   */
  async rows(reports: readonly NodeReport[]): Promise<readonly PartitionReply[]> {
    const document = await this.#options.cluster.metadata.get(PARTITION_TABLE_DOCUMENT);
    // Right after provisioning there is no table yet, since it waits for the expected nodes.
    if (document === undefined) return [];
    const table = decodePartitionTable(document.contents, document.version);
    const leaders = leaderReportsByPartition(reports);
    const { replication } = table;
    // Require at least `nodeCopies` replicas, so that a cluster with too few machines reports its
    // partitions as under-replicated.
    const voterCount = voterCountFor(replication, oneNodePerMachine(this.#eligible()).length);
    const wantedCount = Math.max(voterCount, replication.nodeCopies);
    return table.partitions.map((partition) =>
      describePartition(partition, {
        leader: leaders.get(partition.partitionId),
        reports,
        wantedCount,
      }),
    );
  }

  /**
   * Returns a warning if the cluster is so small that a commit quorum has fewer nodes than the
   * configured number of copies, or needs every node. With fewer nodes than copies there is no
   * warning: the partitions count as under-replicated instead.
   */
  async describeSmallQuorum(): Promise<string | undefined> {
    const document = await this.#options.cluster.metadata.get(PARTITION_TABLE_DOCUMENT);
    if (document === undefined) return undefined;
    const { replication } = decodePartitionTable(document.contents, document.version);
    const { nodeCopies } = replication;
    const count = oneNodePerMachine(this.#eligible()).length;
    const quorum = Math.floor(voterCountFor(replication, count) / 2) + 1;
    const hosts = nodesOrMachinesLabel(this.#eligible());
    if (count === 2 && nodeCopies === 2) {
      const need = "a replication of 2 needs 3 to survive one";
      return `The loss of either of the 2 ${hosts} stops calls: ${need}`;
    }
    if (count < nodeCopies || quorum >= nodeCopies) return undefined;
    return (
      `Calls are confirmed once ${quorum} replicas have them: a replication of ${nodeCopies} ` +
      `needs ${2 * nodeCopies - 1} ${hosts}`
    );
  }

  /** Estimates the bytes of the copies that these partitions lack. */
  async bytesToCopy(partitions: readonly PartitionReply[]): Promise<number | undefined> {
    if (!partitions.some(({ isUnderReplicated }) => isUnderReplicated)) return undefined;
    const { metadata, calls } = this.#options.cluster;
    const { replication } = await readPartitionTable(metadata);
    const voterCount = voterCountFor(replication, oneNodePerMachine(this.#eligible()).length);
    return estimateBytesToCopy(partitions, voterCount, calls);
  }

  /** Puts a partition on given nodes, or stops and resumes its automatic placement. */
  async setPlacement(request: OperatorRequestBody): Promise<ChangedPartitionReply> {
    const partitionId = readWholeNumber(request, "partitionId");
    const { nodes: nodeIds, isFrozen } = request;
    if (nodeIds !== undefined) this.#checkNodes(nodeIds);
    return editPartition(this.#options.cluster.metadata, partitionId, (partition) => {
      const isPlacementFrozen =
        typeof isFrozen === "boolean"
          ? isFrozen
          : nodeIds !== undefined || partition.isPlacementFrozen;
      if (nodeIds !== undefined) checkNotLeaving(partition, nodeIds as number[]);
      const moved =
        nodeIds === undefined ? partition : withReplicasOnNodes(partition, nodeIds as number[]);
      return { ...moved, isPlacementFrozen };
    });
  }

  /**
   * Pins a partition's leader to a node, or unpins it with `null`. Also freezes and unfreezes the
   * leadership.
   */
  async pin(request: OperatorRequestBody): Promise<ChangedPartitionReply> {
    const partitionId = readWholeNumber(request, "partitionId");
    const { nodeId, isFrozen } = request;
    const result = await editPartition(this.#options.cluster.metadata, partitionId, (partition) => {
      const pinnedNode = nodeId === undefined ? partition.pinnedNode : (nodeId ?? undefined);
      if (pinnedNode !== undefined) requireReplicaOnNode(partition, pinnedNode as number);
      const isLeadershipFrozen =
        typeof isFrozen === "boolean" ? isFrozen : partition.isLeadershipFrozen;
      return { ...partition, pinnedNode: pinnedNode as number | undefined, isLeadershipFrozen };
    });
    if (typeof nodeId === "number") await this.#transferIfLed(request);
    return result;
  }

  /**
   * Transfers leadership if the partition has a leader. Otherwise the stored pin suffices: the
   * controller moves the leader to the pinned node later.
   */
  async #transferIfLed(request: OperatorRequestBody): Promise<void> {
    try {
      await this.transfer(request);
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code !== "NOT_LEADER") throw error;
    }
  }

  /** Requests that a partition's leader transfer leadership to a node now. */
  async transfer(request: OperatorRequestBody): Promise<TransferReply> {
    const { cluster } = this.#options;
    const partitionId = readWholeNumber(request, "partitionId");
    const nodeId = readWholeNumber(request, "nodeId");
    const table = await readPartitionTable(this.#options.cluster.metadata);
    requireReplicaOnNode(requirePartition(table, partitionId), nodeId);
    const leader = leaderReportsByPartition(await requestLiveNodeReports(cluster)).get(partitionId);
    if (leader === undefined) {
      throw new ClusterError("NOT_LEADER", `Partition ${partitionId} has no leader now`);
    }
    if (leader.nodeId !== nodeId) {
      const target = { nodeId: leader.nodeId, service: TRANSFER_LEADER_SERVICE };
      const payload = encodeJson({ partitionId, nodeId });
      await cluster.calls.call(target, payload, { timeoutMs: CALL_TIMEOUT_MS });
    }
    return { partitionId, fromNode: leader.nodeId, toNode: nodeId };
  }

  /**
   * Makes the controller balance leaders in its next round. The call is forwarded to the
   * controller's node.
   */
  async balance(): Promise<OperatorReplies["partitions.balance"]> {
    const { cluster, controller } = this.#options;
    const leader = leaderReportsByPartition(await requestLiveNodeReports(cluster)).get(
      METADATA_PARTITION,
    );
    if (leader === undefined) throw new ClusterError("NOT_LEADER", "The metadata has no leader");
    if (leader.nodeId === cluster.membership.self.nodeId) {
      controller.balanceNow();
      return { controllerNode: leader.nodeId };
    }
    const target = { nodeId: leader.nodeId, service: "partitions.balance" };
    const reply = await cluster.calls.call(target, encodeJson({}), { timeoutMs: CALL_TIMEOUT_MS });
    return decodeJson(reply) as OperatorReplies["partitions.balance"];
  }

  async getConfig(): Promise<ConfigReply> {
    const { replication, partitions, version } = await readPartitionTable(
      this.#options.cluster.metadata,
    );
    const eligible = this.#eligible();
    return {
      version,
      partitionCount: partitions.length,
      replication: copyCountsOf(replication),
      weakness: weaknessOn(replication, eligible),
    };
  }

  /**
   * Changes the number of copies. Unless forced, it refuses a number that the nodes cannot hold.
   */
  async setConfig(request: OperatorRequestBody): Promise<ChangedConfigReply> {
    const nodeCopies = readWholeNumber(request, "nodeCopies");
    const read = (name: string) =>
      request[name] === undefined ? 1 : readWholeNumber(request, name);
    const [zoneCopies, regionCopies] = [read("zoneCopies"), read("regionCopies")];
    const replication = copyCountsOf({ nodeCopies, zoneCopies, regionCopies });
    const storesRegions = this.#options.cluster.format >= REGIONS_FORMAT;
    if (regionCopies > 1 && !storesRegions) {
      const text = 'The replication can name regions after "stet cluster finish-upgrade"';
      throw new ClusterError("REPLICATION_UNSATISFIABLE", text);
    }
    const eligible = this.#eligible();
    const zones = oneNodePerMachine(eligible).map(({ location }) => location);
    const refusal = explainImpossibleReplication(
      replication,
      zones,
      nodesOrMachinesLabel(eligible),
    );
    const isNonsense = nodeCopies < 1 || zoneCopies < 1 || zoneCopies > nodeCopies;
    if (refusal !== undefined && (isNonsense || request["force"] !== true)) {
      throw new ClusterError("REPLICATION_UNSATISFIABLE", refusal);
    }
    const isDryRun = request["isDryRun"] === true;
    const version = isDryRun
      ? (await readPartitionTable(this.#options.cluster.metadata)).version
      : await editPartitionTable(this.#options.cluster.metadata, (table) => ({
          ...table,
          // Store the region count even if it is 1. If it were missing, `withConfiguredRegions`
          // would fill it in from the configuration and override the operator.
          replication:
            storesRegions && zoneCopies > 1 ? { regionCopies: 1, ...replication } : replication,
        }));
    const weakness = weaknessOn(replication, eligible);
    return { version, replication, weakness };
  }

  #eligible(): readonly NodeInfo[] {
    return this.#options.cluster.membership
      .nodes()
      .filter((node) => mayHoldReplicas({ ...node, directoryId: "" }));
  }

  #checkNodes(nodeIds: unknown): void {
    const eligible = this.#eligible().map(({ nodeId }) => nodeId);
    const isList = Array.isArray(nodeIds) && nodeIds.length > 0;
    if (!isList || new Set(nodeIds).size !== nodeIds.length) {
      throw new ClusterError("INVALID_REQUEST", '"nodes" is a list of different node ids');
    }
    for (const nodeId of nodeIds) {
      if (eligible.includes(nodeId)) continue;
      throw new ClusterError("NODE_UNKNOWN", `Node ${nodeId} may not hold replicas`);
    }
  }
}

function weaknessOn(replication: Replication, nodes: readonly NodeInfo[]): string | undefined {
  const warnings = [
    replicationWarning(replication, oneNodePerMachine(nodes).length, nodesOrMachinesLabel(nodes)),
    spreadWarning(replication, nodes),
  ];
  return warnings.filter((warning) => warning !== undefined).join("; ") || undefined;
}

/**
 * Refuses nodes that the partition is moving away from. A new replica there would replace the
 * leaving replica, which may be the only one with data.
 */
function checkNotLeaving(
  { partitionId, leaving }: PartitionPlacement,
  nodeIds: readonly number[],
): void {
  const replica = leaving.find(({ nodeId }) => nodeIds.includes(nodeId));
  if (replica === undefined) return;
  const text = `Partition ${partitionId} is just moving away from node ${replica.nodeId}`;
  throw new ClusterError("CONFLICT", `${text}. Try again in a few seconds`);
}

interface PartitionContext {
  readonly leader: LeaderReport | undefined;
  readonly reports: readonly NodeReport[];
  /** Voters that a partition has when its placement is complete. */
  readonly wantedCount: number;
}

function describePartition(
  partition: PartitionPlacement,
  { leader, reports, wantedCount }: PartitionContext,
): PartitionReply {
  const { partitionId, keys, replicas, leaving, pinnedNode } = partition;
  const reported = new Map(reports.map((node) => [node.nodeId, node.replicas]));
  const reportOf = ({ replicaId, nodeId }: PartitionReplica) =>
    reported
      .get(nodeId)
      ?.find((replica) => replica.partitionId === partitionId && replica.replicaId === replicaId);
  const isLiving = (replica: PartitionReplica) => reportOf(replica)?.isStopped === false;
  // Take the voters from the replica with the newest log. A replica that is about to join has no
  // vote yet.
  const present = rankRecoveryCandidates(runningReplicasOf(partition, reports));
  const [newest] = present;
  // Count only running replicas that vote. A leaving replica counts until its replacement takes
  // over its vote.
  const voters = allReplicas(partition).filter(
    (each) => isLiving(each) && leader?.voters.includes(each.replicaId) !== false,
  );
  const completeCount = partition.isPlacementFrozen
    ? replicas.length
    : Math.max(replicas.length, wantedCount);
  return {
    partitionId,
    startKey: keys.start.toString(),
    endKey: keys.end.toString(),
    replicas,
    leaving,
    pinnedNode,
    isLeadershipFrozen: partition.isLeadershipFrozen,
    isPlacementFrozen: partition.isPlacementFrozen,
    leaderNode: leader?.nodeId,
    term: leader?.term,
    commit: leader?.commit,
    isUnderReplicated: voters.length < completeCount,
    hasQuorum: newest !== undefined && survivorsFormQuorum(newest, present),
    members: allReplicas(partition).map((replica) => ({ ...replica, ...reportOf(replica) })),
  };
}
