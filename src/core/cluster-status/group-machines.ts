/** Nodes that share a machine, for people: what is on top is as short as with a node for each. */

/** What says where a node runs. */
export interface Neighbour {
  readonly nodeName: string;
  /** Name of the first node there; missing for a node that has its machine to itself. */
  readonly machine?: string | undefined;
}

export interface Machine<Node> {
  readonly name: string;
  readonly nodes: readonly Node[];
}

/** Machines in the order of their first nodes, with their nodes by name. */
export function groupByMachine<Node extends Neighbour>(nodes: readonly Node[]): Machine<Node>[] {
  const machines = Map.groupBy(nodes, ({ machine, nodeName }) => machine ?? nodeName);
  const isNumeric = { numeric: true };
  return [...machines].map(([name, members]) => ({
    name,
    nodes: members.toSorted((left, right) =>
      left.nodeName.localeCompare(right.nodeName, "en", isNumeric),
    ),
  }));
}

/** True as soon as one machine has several nodes. */
export function haveNeighbours(machines: readonly Machine<unknown>[]): boolean {
  return machines.some(({ nodes }) => nodes.length > 1);
}
