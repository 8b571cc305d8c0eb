import { copyCountsOf } from "#base/replication-text";
import { machineOf } from "../membership/machines.ts";
import {
  mayHoldReplicas,
  type NodeRecord,
  type NodesDocument,
  withoutNode,
} from "../membership/nodes-document.ts";
import { CAUGHT_UP_LAG_ENTRIES_MAX } from "./group-change.ts";
import { planInitialTable } from "./initial-placement.ts";
import { machineCount, type PlacementNode } from "./node-choice.ts";
import {
  holdsMetadataVote,
  type LeaderReport,
  leaderReportsByPartition,
  type MemberReport,
  type NodeReport,
  nodeCanLead,
  observedGroupOf,
  replicaCanLead,
} from "./node-report.ts";
import { allReplicas, nodeOfReplica, type PlacementTable } from "./placement-table.ts";
import {
  type LeaderTransfer,
  type PartitionLeadership,
  planLeaderTransfers,
} from "./plan-leaders.ts";
import { planPlacement } from "./plan-placement.ts";

/** The liveness of one node, as the controller has observed it. */
export interface NodeHealth {
  readonly isAlive: boolean;
  /** Milliseconds since the node died or came back. Infinite if it has always been seen alive. */
  readonly sinceMs: number;
}

/** Timeouts and bounds for replica and leader placement. */
export interface PlacementSettings {
  /** The replicas of a node are replaced once it has been dead for this long. */
  readonly replicaDeadAfterMs: number;
  /** Balancing gives no leaders to a node for this long after it comes back. */
  readonly returnCooldownMs: number;
  readonly changesPerNodeMax: number;
  /**
   * The maximum time to wait for the expected nodes before the first partition table is planned.
   */
  readonly provisionWaitMs: number;
}

/** The documents, node reports and liveness that `decidePlacement` works from. */
export interface PlacementRoundInput {
  readonly nodes: NodesDocument;
  readonly table: PlacementTable | undefined;
  readonly reports: readonly NodeReport[];
  readonly health: (nodeId: number) => NodeHealth;
  readonly settings: PlacementSettings;
  /** Milliseconds that this node has led the metadata group. */
  readonly ledForMs: number;
  /** True if this round should balance leaders across nodes. */
  readonly isBalancing: boolean;
}

/**
 * The documents to write and the leadership transfers to request. An unchanged document is
 * `undefined`.
 */
export interface PlacementDecision {
  readonly table: PlacementTable | undefined;
  readonly nodes: NodesDocument | undefined;
  readonly transfers: readonly LeaderTransfer[];
}

const NOTHING: PlacementDecision = Object.freeze({
  table: undefined,
  nodes: undefined,
  transfers: Object.freeze([]),
});

/** Decides the next step of the whole cluster's placement. */
export function decidePlacement(input: PlacementRoundInput): PlacementDecision {
  const { table } = input;
  if (table === undefined) return { ...NOTHING, table: planFirstTable(input) };
  const leaders = leaderReportsByPartition(input.reports);
  const groups = new Map(
    [...leaders].map(([partitionId, report]) => [
      partitionId,
      observedGroupOf(report, input.reports),
    ]),
  );
  const next = planPlacement({
    table,
    nodes: input.nodes.nodes.map((node) => toPlacementNode(node, input)),
    groups,
    changesPerNodeMax: input.settings.changesPerNodeMax,
  });
  return {
    table: next,
    nodes: withoutEmptyGoneNodes(input, table),
    transfers: planTransfers(input, table, leaders),
  };
}

/** Combines a node's record with its current liveness into the form that the planners use. */
export function toPlacementNode(
  record: NodeRecord,
  { health, settings }: Pick<PlacementRoundInput, "health" | "settings">,
): PlacementNode {
  const { isAlive, sinceMs } = health(record.nodeId);
  return {
    nodeId: record.nodeId,
    zone: record.location,
    machine: machineOf(record),
    isEligible: mayHoldReplicas(record),
    isAlive,
    isGone: record.storageState === "gone" || (!isAlive && sinceMs >= settings.replicaDeadAfterMs),
  };
}

/**
 * Plans the first partition table, once the expected nodes have joined or the wait for them has
 * timed out.
 */
function planFirstTable(input: PlacementRoundInput): PlacementTable | undefined {
  const { nodes: document, settings, ledForMs } = input;
  const { partitionCount, expectedNodes } = document.settings;
  const nodes = document.nodes.map((node) => toPlacementNode(node, input));
  const able = nodes.filter((node) => node.isEligible && node.isAlive);
  if (able.length === 0) return undefined;
  if (machineCount(able) < expectedNodes && ledForMs < settings.provisionWaitMs) return undefined;
  return planInitialTable({
    partitionCount,
    nodes: able,
    replication: copyCountsOf(document.settings),
  });
}

/**
 * Returns the nodes document without the nodes that are marked gone and hold neither a replica nor
 * a metadata vote. Returns `undefined` if there are no such nodes.
 */
function withoutEmptyGoneNodes(
  { nodes: document, reports }: PlacementRoundInput,
  table: PlacementTable,
): NodesDocument | undefined {
  const hosts = new Set(
    table.partitions.flatMap((partition) => allReplicas(partition).map(({ nodeId }) => nodeId)),
  );
  let next = document;
  for (const { nodeId, storageState } of document.nodes) {
    if (storageState !== "gone" || hosts.has(nodeId)) continue;
    if (!holdsMetadataVote(nodeId, reports)) next = withoutNode(next, nodeId);
  }
  return next === document ? undefined : next;
}

/**
 * Plans leadership transfers. A follower is a candidate if it is a caught-up voter that stays in
 * the partition, on a live node that can lead.
 */
function planTransfers(
  input: PlacementRoundInput,
  table: PlacementTable,
  leaders: ReadonlyMap<number, LeaderReport>,
): readonly LeaderTransfer[] {
  // Only nodes that have reported that they can lead are targets. A node that is stopping or cannot
  // write hands its leaderships away itself. A node without a report may have just died, and a
  // transfer to it would stall the partition.
  const fit = new Map(input.reports.filter(nodeCanLead).map((report) => [report.nodeId, report]));
  const partitions: PartitionLeadership[] = [];
  for (const partition of table.partitions) {
    const leader = leaders.get(partition.partitionId);
    if (leader === undefined) continue;
    const staying = new Set(partition.replicas.map(({ replicaId }) => replicaId));
    const followers = leader.members.filter(
      ({ replicaId, match }) =>
        replicaId !== leader.replicaId &&
        leader.voters.includes(replicaId) &&
        staying.has(replicaId) &&
        match + CAUGHT_UP_LAG_ENTRIES_MAX >= leader.commit,
    );
    const followerNodes = followers
      .map(({ replicaId }) => nodeOfReplica(partition, replicaId))
      .filter((nodeId) => nodeId !== undefined)
      .filter((nodeId) => {
        // The leader still counts a replica as caught up that has stopped, or waits for an image.
        const report = input.health(nodeId).isAlive ? fit.get(nodeId) : undefined;
        return report !== undefined && replicaCanLead(report, partition.partitionId);
      });
    partitions.push({
      partitionId: partition.partitionId,
      leaderNode: leader.nodeId,
      followerNodes,
      pinnedNode: partition.pinnedNode,
      isFrozen: partition.isLeadershipFrozen,
      isSendingSnapshot: leader.members.some(getsSnapshot),
    });
  }
  const copying = findCopyingNodes(input.reports, leaders);
  const nodes = input.nodes.nodes
    .map((record) => ({ record, health: input.health(record.nodeId) }))
    .filter(({ health }) => health.isAlive)
    .map(({ record, health }) => {
      const isDraining = record.workerState !== "active" || record.storageState === "gone";
      const isBack = health.sinceMs >= input.settings.returnCooldownMs;
      const isTarget =
        !isDraining && isBack && fit.has(record.nodeId) && !copying.has(record.nodeId);
      return { nodeId: record.nodeId, machine: machineOf(record), isDraining, isTarget };
    });
  return planLeaderTransfers({ partitions, nodes, isBalancing: input.isBalancing });
}

/** Finds the nodes that receive or install a snapshot. They would answer calls slowly. */
function findCopyingNodes(
  reports: readonly NodeReport[],
  leaders: ReadonlyMap<number, LeaderReport>,
): ReadonlySet<number | undefined> {
  const receiving = [...leaders.values()].flatMap(({ members }) => members.filter(getsSnapshot));
  const installing = reports.filter(({ replicas }) => replicas.some((each) => each.isRestoring));
  return new Set([...receiving, ...installing].map(({ nodeId }) => nodeId));
}

function getsSnapshot({ state }: MemberReport): boolean {
  return state === "snapshot";
}
