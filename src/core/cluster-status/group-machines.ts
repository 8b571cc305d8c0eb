/**
 * Groups nodes by machine for display, so that a summary stays short when each machine runs several
 * nodes.
 */

/** The fields that tell which machine a node runs on. */
export interface NodeOnMachine {
  readonly nodeName: string;
  /**
   * The name of the first node on the same machine. Missing if the node is alone on its machine.
   */
  readonly machine?: string | undefined;
}

export interface Machine<Node> {
  readonly name: string;
  readonly nodes: readonly Node[];
}

/** Returns the machines in the order of their first nodes, each with its nodes sorted by name. */
export function groupByMachine<Node extends NodeOnMachine>(
  nodes: readonly Node[],
): Machine<Node>[] {
  const machines = Map.groupBy(nodes, ({ machine, nodeName }) => machine ?? nodeName);
  const isNumeric = { numeric: true };
  return [...machines].map(([name, members]) => ({
    name,
    nodes: members.toSorted((left, right) =>
      left.nodeName.localeCompare(right.nodeName, "en", isNumeric),
    ),
  }));
}

/** Whether any machine runs several nodes. */
export function hasSharedMachine(machines: readonly Machine<unknown>[]): boolean {
  return machines.some(({ nodes }) => nodes.length > 1);
}
