import type { Command } from "commander";
import type { PartitionReply } from "#cluster";
import { commandGroup, operatorCommand, withAction, withYesFlagInHelp } from "../../command.ts";
import { resolveNodes } from "../cluster-replies.ts";
import { appendNodeLegend, formatNodesWithNames } from "../node-names.ts";
import { formatNodeIds, parsePartitionId, parsePartitionIds } from "../operator-values.ts";
import { renderTable } from "../table.ts";
import { commandWithPartitionIds, fetchSelectedPartitions } from "./partitions.ts";

export function placementCommands(): Command {
  return commandGroup("placement", "where the replicas of partitions are", [
    showCommand(),
    setCommand(),
    freezeCommand({ name: "freeze", isFrozen: true }),
    freezeCommand({ name: "unfreeze", isFrozen: false }),
  ]);
}

/** Renders one row per partition, with the nodes that hold it and those that it is leaving. */
function renderPlacement(partitions: readonly PartitionReply[]): string {
  return renderTable(
    ["ID", "NODES", "LEAVING", "FROZEN", "UNDER-REPLICATED", "QUORUM"],
    partitions.map((partition) => [
      partition.partitionId,
      formatNodeIds(partition.replicas.map(({ nodeId }) => nodeId)),
      formatNodeIds(partition.leaving.map(({ nodeId }) => nodeId)),
      partition.isPlacementFrozen,
      partition.isUnderReplicated,
      partition.hasQuorum,
    ]),
  );
}

function showCommand(): Command {
  const command = commandWithPartitionIds("show", "show the nodes of each partition");
  return withAction(command, async (run) => {
    const { partitions, nodes } = await fetchSelectedPartitions(run);
    run.report({ partitions: partitions.map(placementOf) }, () =>
      appendNodeLegend(renderPlacement(partitions), nodes),
    );
  });
}

function setCommand(): Command {
  const command = withYesFlagInHelp(
    operatorCommand(
      "set",
      "put a partition on these nodes, one step after the other, and freeze it there",
    ),
  )
    .argument("<id>", "the partition")
    .requiredOption("--nodes <nodes...>", "ids or names of the nodes that should hold it");
  return withAction<{ readonly nodes: readonly string[] }>(command, async (run) => {
    const partitionId = parsePartitionId(run.parameters[0] ?? "");
    const { nodes: all } = await run.cluster.call("nodes.list");
    const nodes = resolveNodes(all, run.options.nodes).map(({ nodeId }) => nodeId);
    await run.confirm(
      `Partition ${partitionId} moves to ${formatNodesWithNames(all, nodes)}, and ` +
        `stays there until ` +
        '"stet partitions placement unfreeze".',
    );
    const reply = await run.cluster.call("partitions.placement", { partitionId, nodes });
    run.report(
      { ...reply, nodes },
      `Partition ${partitionId} moves to ${formatNodesWithNames(all, nodes)}; ` +
        '"stet partitions list" shows it',
    );
  });
}

function freezeCommand({
  name,
  isFrozen,
}: {
  readonly name: string;
  readonly isFrozen: boolean;
}): Command {
  const description = isFrozen
    ? "leave the replicas of partitions where they are, even when nodes are lost"
    : "let the replicas of partitions be placed automatically again";
  const command = operatorCommand(name, description).argument(
    "<ids...>",
    "partitions, such as 0,4 or 0-7",
  );
  return withAction(command, async (run) => {
    const partitionIds = parsePartitionIds(run.parameters);
    for (const partitionId of partitionIds) {
      await run.cluster.call("partitions.placement", { partitionId, isFrozen });
    }
    run.report(
      { partitionIds, isPlacementFrozen: isFrozen },
      `Placement of ${partitionIds.join(", ")}: ${isFrozen ? "frozen" : "automatic"}`,
    );
  });
}

function placementOf(partition: PartitionReply): object {
  const { partitionId, replicas, leaving, isPlacementFrozen } = partition;
  const { isUnderReplicated, hasQuorum } = partition;
  return { partitionId, replicas, leaving, isPlacementFrozen, isUnderReplicated, hasQuorum };
}
