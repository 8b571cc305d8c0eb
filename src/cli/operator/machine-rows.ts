import { groupByMachine, hasSharedMachine } from "#core/cluster-status/index";
import { formatRoundedDuration } from "./operator-values.ts";
import { renderTable, type TableCell } from "./table.ts";

/** The values of a node's table row, which are summed up in the row of its machine. */
export interface NodeRow {
  readonly nodeName: string;
  readonly machine?: string | undefined;
  readonly status: string;
  readonly uptimeMs?: number | undefined;
  /** Replica counts, one per count column. A machine's row shows their sums. */
  readonly counts: readonly (number | undefined)[];
}

/**
 * Renders a table of machines with the totals of their nodes. Returns no table if no machine runs
 * several nodes.
 */
export function renderMachines(
  nodes: readonly NodeRow[],
  countHeaders: readonly string[],
): string[] {
  const machines = groupByMachine(nodes);
  if (!hasSharedMachine(machines)) return [];
  const rows = machines.map(({ name, nodes: members }): TableCell[] => [
    name,
    members.length,
    summarize(members.map(({ status }) => status)),
    ...countHeaders.map((_, i) => sum(members.map(({ counts }) => counts[i]))),
    formatRoundedDuration(longest(members)),
  ]);
  return [renderTable(["MACHINE", "NODES", "STATUS", ...countHeaders, "UPTIME"], rows)];
}

/** Orders nodes so that those of one machine are adjacent, with the machine's first node on top. */
export function sortNodesByMachine<Node extends NodeRow>(nodes: readonly Node[]): readonly Node[] {
  const machines = groupByMachine(nodes);
  return hasSharedMachine(machines) ? machines.flatMap((machine) => machine.nodes) : nodes;
}

/**
 * Returns the state if all states are equal, and otherwise a count for each, such as "2 Alive, 1
 * Down".
 */
function summarize(states: readonly string[]): string {
  const counts = [...Map.groupBy(states, (state) => state)];
  if (counts.length === 1) return states[0] as string;
  return counts.map(([state, { length }]) => `${length} ${state}`).join(", ");
}

function sum(counts: readonly (number | undefined)[]): number | undefined {
  const known = counts.filter((count) => count !== undefined);
  return known.length === 0 ? undefined : known.reduce((total, count) => total + count, 0);
}

function longest(nodes: readonly NodeRow[]): number | undefined {
  const known = nodes.flatMap(({ uptimeMs }) => uptimeMs ?? []);
  return known.length === 0 ? undefined : Math.max(...known);
}
