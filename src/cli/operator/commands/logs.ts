import type { Command } from "commander";
import type { PartitionReply } from "#cluster";
import { commandGroup, withAction } from "../../command.ts";
import {
  findLeaderMember,
  matchIndexOf,
  replicaRoleLabel,
  replicaStatusLabel,
} from "../cluster-replies.ts";
import { appendNodeLegend } from "../node-names.ts";
import { formatNodeId, formatNodeIds } from "../operator-values.ts";
import { replicaApplyLag } from "../partition-rows.ts";
import { renderTable, type TableCell } from "../table.ts";
import { commandWithPartitionIds, fetchSelectedPartitions } from "./partitions.ts";

/** `stet logs`: each partition has one replicated log. */
export function logsCommands(): Command {
  return commandGroup("logs", "the replicated logs, one per partition", [
    listCommand(),
    describeCommand(),
  ]);
}

/** Renders one row per log, with the leader's figures. */
function renderLogs(partitions: readonly PartitionReply[]): string {
  return renderTable(
    ["ID", "LEADER", "TERM", "FIRST", "LAST", "COMMIT", "APPLIED", "LSN-LAG", "NODES"],
    partitions.map((partition): TableCell[] => {
      const leader = findLeaderMember(partition);
      const lags = partition.members.map((member) => replicaApplyLag(partition, member) ?? 0);
      return [
        partition.partitionId,
        formatNodeId(partition.leaderNode),
        partition.term,
        leader?.firstIndex,
        leader?.lastIndex,
        partition.commit,
        leader?.applied,
        leader === undefined ? undefined : Math.max(0, ...lags),
        formatNodeIds(partition.replicas.map(({ nodeId }) => nodeId)),
      ];
    }),
  );
}

function renderLog(partition: PartitionReply): string {
  const { partitionId, startKey, endKey, leaderNode, term } = partition;
  const leader = findLeaderMember(partition);
  const led =
    leaderNode === undefined ? "no leader" : `led by ${formatNodeId(leaderNode)} in term ${term}`;
  const isJoint = (leader?.votersOutgoing?.length ?? 0) > 0;
  return [
    `Log ${partitionId}: keys ${startKey} to ${endKey}, ${led}` +
      (isJoint ? ", changing its members" : ""),
    renderTable(
      ["NODE", "REPLICA", "MODE", "STATUS", "STATE", "FIRST", "LAST", "COMMIT", "APPLIED", "MATCH"],
      partition.members.map((member): TableCell[] => [
        formatNodeId(member.nodeId),
        member.replicaId,
        replicaRoleLabel(partition, member),
        replicaStatusLabel(partition, member),
        leader?.members?.find(({ replicaId }) => replicaId === member.replicaId)?.state,
        member.firstIndex,
        member.lastIndex,
        member.commit,
        member.applied,
        matchIndexOf(partition, member),
      ]),
    ),
  ].join("\n");
}

function listCommand(): Command {
  const command = commandWithPartitionIds("list", "show one line per log");
  return withAction(command, async (run) => {
    const { partitions, nodes } = await fetchSelectedPartitions(run);
    run.report({ logs: partitions.map(logOf) }, () =>
      appendNodeLegend(renderLogs(partitions), nodes),
    );
  });
}

function describeCommand(): Command {
  const command = commandWithPartitionIds("describe", "show the replicas of logs");
  return withAction(command, async (run) => {
    const { partitions, nodes } = await fetchSelectedPartitions(run);
    run.report({ partitions }, () =>
      appendNodeLegend(partitions.map(renderLog).join("\n\n"), nodes),
    );
  });
}

function logOf(partition: PartitionReply): object {
  const { partitionId, leaderNode, term, commit } = partition;
  const { firstIndex, lastIndex, applied } = findLeaderMember(partition) ?? {};
  return { partitionId, leaderNode, term, firstIndex, lastIndex, commit, applied };
}
