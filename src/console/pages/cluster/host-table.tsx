import type { ClusterNode, ClusterOverview, PartitionOverview } from "#core/api-types/server";
import { formatDuration } from "../../model/format.ts";
import { describeNodeLoss, predictNodeLoss } from "../../model/node-loss.ts";
import { type Column, Table } from "../../parts/table.tsx";

/** A machine with its nodes, or one node. */
export interface Host {
  readonly name: string;
  readonly nodes: readonly ClusterNode[];
}

interface HostTableProps extends Pick<ClusterOverview, "partitions" | "answeredBy"> {
  readonly kind: "machine" | "node";
  readonly hosts: readonly Host[];
}

/** Lists machines or nodes with their state, and the effect of losing each. */
export function HostTable({ kind, hosts, partitions, answeredBy }: HostTableProps) {
  const isUp = ({ nodes }: Host) => nodes.every(({ isAlive }) => isAlive);
  const name = ({ name: text, nodes }: Host) => (
    <>
      <b title={nodes.map(({ nodeId }) => `N${nodeId}`).join(", ")}>{text}</b>
      {nodes.some(({ nodeId }) => nodeId === answeredBy) && <span class="soft"> (this page)</span>}
    </>
  );
  const size: Column<Host> = ["Nodes", ({ nodes }) => nodes.length, "number"];
  return (
    <Table
      label={`Each ${kind}`}
      rows={hosts}
      keyOf={(host) => host.name}
      stateOf={(host) => (isUp(host) ? "succeeded" : "failed")}
      columns={[
        [kind === "node" ? "Node" : "Machine", name],
        ...(kind === "machine" ? [size] : []),
        ["State", ({ nodes }) => describeStates(nodes), "toned"],
        ["Leads", ({ nodes }) => countLed(nodes, partitions), "number extra"],
        ["Up for", ({ nodes }) => describeUptime(nodes), "number extra"],
        [
          "If it stops",
          ({ nodes }) =>
            nodes.some(({ isAlive }) => isAlive) &&
            describeNodeLoss(predictNodeLoss(idsOf(nodes), partitions)),
          "wraps",
        ],
      ]}
    />
  );
}

function idsOf(nodes: readonly ClusterNode[]): readonly number[] {
  return nodes.map(({ nodeId }) => nodeId);
}

/** Returns one word if all nodes are in the same state, or else the count for each state. */
function describeStates(nodes: readonly ClusterNode[]): string {
  const states = Map.groupBy(nodes, ({ isAlive, workerState }) => {
    if (!isAlive) return "down";
    return workerState === "active" ? "up" : workerState;
  });
  if (states.size === 1) return [...states.keys()].join();
  return [...states].map(([state, { length }]) => `${length} ${state}`).join(", ");
}

function countLed(nodes: readonly ClusterNode[], partitions: readonly PartitionOverview[]): number {
  const nodeIds = idsOf(nodes);
  return partitions.filter(({ leaderNode = 0 }) => nodeIds.includes(leaderNode)).length;
}

function describeUptime(nodes: readonly ClusterNode[]): string | undefined {
  const uptimes = nodes.flatMap(({ report }) => report?.uptimeMs ?? []);
  return uptimes.length === 0 ? undefined : formatDuration(Math.max(...uptimes));
}
