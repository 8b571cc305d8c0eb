import { groupByMachine, haveNeighbours } from "#core/cluster-status/index";
import { formatAge } from "./operator-values.ts";
import { type Cell, renderTable } from "./table.ts";

/** What a line says of a node, or of a machine with several. */
export interface HostFacts {
  readonly nodeName: string;
  readonly machine?: string | undefined;
  readonly status: string;
  readonly uptimeMs?: number | undefined;
  /** Replicas of several kinds, which add up. */
  readonly counts: readonly (number | undefined)[];
}

/** A table of machines with the sums of their nodes; none when every node has its own. */
export function renderMachines(
  nodes: readonly HostFacts[],
  countHeaders: readonly string[],
): string[] {
  const machines = groupByMachine(nodes);
  if (!haveNeighbours(machines)) return [];
  const rows = machines.map(({ name, nodes: members }): Cell[] => [
    name,
    members.length,
    summarize(members.map(({ status }) => status)),
    ...countHeaders.map((_, i) => sum(members.map(({ counts }) => counts[i]))),
    formatAge(longest(members)),
  ]);
  return [renderTable(["MACHINE", "NODES", "STATUS", ...countHeaders, "UPTIME"], rows)];
}

/** The nodes of each machine together, its first one on top. */
export function byMachine<Node extends HostFacts>(nodes: readonly Node[]): readonly Node[] {
  const machines = groupByMachine(nodes);
  return haveNeighbours(machines) ? machines.flatMap((machine) => machine.nodes) : nodes;
}

/** One word if all say the same, else how many say what. */
function summarize(states: readonly string[]): string {
  const counts = [...Map.groupBy(states, (state) => state)];
  if (counts.length === 1) return states[0] as string;
  return counts.map(([state, { length }]) => `${length} ${state}`).join(", ");
}

function sum(counts: readonly (number | undefined)[]): number | undefined {
  const known = counts.filter((count) => count !== undefined);
  return known.length === 0 ? undefined : known.reduce((total, count) => total + count, 0);
}

function longest(nodes: readonly HostFacts[]): number | undefined {
  const known = nodes.flatMap(({ uptimeMs }) => uptimeMs ?? []);
  return known.length === 0 ? undefined : Math.max(...known);
}
