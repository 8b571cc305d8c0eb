import { type Command, Option } from "commander";
import type { PartitionsReply } from "#cluster";
import type { VerifiedPartition, VerifyPartitionsReply } from "#core/api-types/operators";
import { type CommandRun, operatorCommand, withAction, withRequestTimeout } from "../../command.ts";
import type { ClusterClient } from "../cluster-client.ts";
import { selectPartitionsById } from "../cluster-replies.ts";
import { appendNodeLegend } from "../node-names.ts";
import { formatNodeIds, parsePartitionIds } from "../operator-values.ts";
import {
  PARTITION_SORT_ORDERS,
  type PartitionSortOrder,
  renderReplicaTable,
} from "../partition-rows.ts";
import { renderTable } from "../table.ts";

const VERIFY_ROUNDS_MAX = 3;

/** Creates a command that takes an optional list of partition ids. */
export function commandWithPartitionIds(name: string, description: string): Command {
  return operatorCommand(name, description).argument(
    "[ids...]",
    "partitions, such as 0,4 or 0-7; all when left out",
  );
}

/** Fetches the partitions that the command names (all by default), and the names of the nodes. */
export async function fetchSelectedPartitions(run: CommandRun): Promise<PartitionsReply> {
  const ids = parsePartitionIds(run.parameters);
  const reply = await run.cluster.call("partitions.list");
  return { ...reply, partitions: selectPartitionsById(reply.partitions, ids) };
}

export function listPartitionsCommand(): Command {
  const command = commandWithPartitionIds(
    "list",
    "show every replica of every partition",
  ).addOption(
    new Option("--sort <order>", "order of the lines")
      .choices(PARTITION_SORT_ORDERS)
      .default("partition"),
  );
  return withAction<{ readonly sort: PartitionSortOrder }>(command, async (run) => {
    const { partitions, nodes } = await fetchSelectedPartitions(run);
    run.report({ partitions, nodes }, () =>
      appendNodeLegend(renderReplicaTable(partitions, run.options.sort), nodes),
    );
  });
}

/** Verification reads every row of every replica, which is slow. */
const VERIFY_TIMEOUT = "10m";

export function verifyPartitionsCommand(): Command {
  const command = withRequestTimeout(
    commandWithPartitionIds(
      "verify",
      "compare the replicas of partitions now; one that differs is taken out of use and replaced",
    ),
    VERIFY_TIMEOUT,
  );
  return withAction(command, async (run) => {
    const partitions = await verifyPartitions(run.cluster, parsePartitionIds(run.parameters));
    run.report({ partitions }, () => renderVerified(partitions));
    return partitions.every(({ kind }) => kind === "equal") ? 0 : 1;
  });
}

/**
 * Makes each leader compare the replicas of its partitions. An empty `ids` means all partitions.
 */
export async function verifyPartitions(
  cluster: ClusterClient,
  ids: readonly number[],
): Promise<readonly VerifiedPartition[]> {
  const list = async (some: readonly number[]) =>
    selectPartitionsById((await cluster.call("partitions.list")).partitions, some);
  const selected = await list(ids);
  const verified = new Map<number, VerifiedPartition>();
  // Stet moves leaders by itself, as after a node's return, and a move ends a comparison.
  for (let [open, round] = [selected, 1]; open.length > 0; round++) {
    const terms = new Map(open.map(({ partitionId, term }) => [partitionId, term]));
    for (const row of await askLeaders(cluster, [...terms.keys()]))
      verified.set(row.partitionId, row);
    const missing = [...terms.keys()].filter((id) => !verified.has(id));
    if (missing.length === 0 || round === VERIFY_ROUNDS_MAX) break;
    open = (await list(missing)).filter(({ partitionId, term }) => term !== terms.get(partitionId));
  }
  return selected.map(({ partitionId, replicas }): VerifiedPartition => {
    const row = verified.get(partitionId) ?? { partitionId, kind: "unknown" };
    // A leader of 0.5.0 says `equal` however few replicas have given a digest.
    const isShort = row.kind === "equal" && (row.count ?? 0) < replicas.length;
    return isShort ? { ...row, kind: "incomplete" } : row;
  });
}

async function askLeaders(cluster: ClusterClient, partitionIds: readonly number[]) {
  const { nodes } = await cluster.call("nodes.list");
  const replies = nodes
    .filter(({ isAlive }) => isAlive)
    .map((node) =>
      cluster
        .call<VerifyPartitionsReply>("partitions.verify", { partitionIds }, node)
        .catch(() => ({ partitions: [] })),
    );
  return (await Promise.all(replies)).flatMap(({ partitions }) => partitions);
}

function renderVerified(partitions: readonly VerifiedPartition[]): string {
  const table = renderTable(
    ["ID", "REPLICAS", "EQUAL", "DIFFERENT ON", "NO DIGEST FROM"],
    partitions.map(({ partitionId, kind, count, nodes = [], missing = [] }) => [
      partitionId,
      kind,
      count,
      formatNodeIds(nodes),
      formatNodeIds(missing),
    ]),
  );
  if (partitions.every(({ kind }) => kind !== "unknown")) return table;
  return `${table}\n\nunknown: the partition has only one replica, or its leader gave no answer.`;
}
