import type { NodeReply, PartitionReply } from "#cluster";
import { formatNodesWithNames } from "./node-names.ts";
import { OperatorError } from "./operator-error.ts";
import { formatNodeIds } from "./operator-values.ts";
import { renderTable } from "./table.ts";

/** The surviving and the lost replicas of a partition that has lost its majority. */
export interface PartitionRecovery {
  readonly partitionId: number;
  /** Nodes that still have a replica; none when everything is lost. */
  readonly survivors: readonly number[];
  readonly lost: readonly number[];
}

/**
 * Determines which replicas of each partition survive the loss of the `lost` nodes.
 * @throws OperatorError `NODE_DOWN` when a surviving or leaving replica does not respond, since it
 *   may have the newest log; `NODE_ALIVE` when a node that is declared lost responds and has
 *   replicas
 */
export function planRecoveries(
  partitions: readonly PartitionReply[],
  { nodes, lost }: { readonly nodes: readonly NodeReply[]; readonly lost: readonly number[] },
): readonly PartitionRecovery[] {
  const living = lost.filter((id) => nodes.some(({ nodeId, isAlive }) => nodeId === id && isAlive));
  const mayReturn = (id: number) =>
    !lost.includes(id) && nodes.some((node) => node.nodeId === id && node.storageState !== "gone");
  const plan = partitions.map(({ partitionId, replicas, leaving, members }) => {
    // Replicas that are being removed count as survivors only if all other replicas are lost. They
    // may still have all the data.
    const isLeft = replicas.some(({ nodeId }) => !lost.includes(nodeId));
    const holders = (isLeft ? replicas : [...replicas, ...leaving]).map(({ nodeId }) => nodeId);
    const survivors = holders.filter((nodeId) => !lost.includes(nodeId));
    const awaited = leaving.map(({ nodeId }) => nodeId).filter(mayReturn);
    const silent = [...survivors, ...awaited].filter((nodeId) =>
      members.every((member) => member.nodeId !== nodeId || member.role === undefined),
    );
    return {
      partitionId,
      survivors,
      silent,
      lost: holders.filter((nodeId) => lost.includes(nodeId)),
    };
  });
  const held = living.filter((id) => plan.some((each) => each.lost.includes(id)));
  if (held.length > 0) {
    const text = `${formatNodesWithNames(nodes, held)} answers, and has replicas: it is not lost`;
    throw new OperatorError("NODE_ALIVE", text);
  }
  const silent = [...new Set(plan.flatMap((each) => each.silent))];
  if (silent.length > 0) {
    throw new OperatorError(
      "NODE_DOWN",
      `${formatNodesWithNames(nodes, silent)} has replicas, too, and does not ` +
        `answer: it may have what ` +
        "the others lack",
    );
  }
  return plan.map(({ silent: _, ...recovery }) => recovery);
}

/** Renders the recovery plan, one row per partition. */
export function renderRecoveryPlan(
  plan: readonly PartitionRecovery[],
  nodes: readonly NodeReply[],
): string {
  const table = renderTable(
    ["ID", "LOST ON", "LEFT ON", "THEN"],
    plan.map(({ partitionId, survivors, lost }) => [
      partitionId,
      formatNodeIds(lost),
      formatNodeIds(survivors),
      survivors.length === 0
        ? "nothing is left: only a snapshot can bring it back"
        : "continues with the newest log that is left",
    ]),
  );
  return `${table}\n\nNodes: ${formatNodesWithNames(
    nodes,
    nodes.map(({ nodeId }) => nodeId),
  )}`;
}
