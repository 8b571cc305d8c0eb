/** The cluster identifies nodes by id and people know them by name, so commands show both. */
import { formatNodeId } from "./operator-values.ts";

export interface NamedNode {
  readonly nodeId: number;
  readonly nodeName: string;
}

/** Formats nodes for use in a sentence, such as `N3 ("stet-2")`, by ascending id. */
export function formatNodesWithNames(
  nodes: readonly NamedNode[],
  nodeIds: readonly number[],
): string {
  return nodeIds
    .toSorted((left, right) => left - right)
    .map((nodeId) => {
      const name = nodes.find((node) => node.nodeId === nodeId)?.nodeName;
      return name === undefined ? `N${nodeId}` : `${formatNodeId(nodeId)} ("${name}")`;
    })
    .join(", ");
}

/**
 * Appends a legend of node names to a table that shows ids. `nodes` is undefined if the server's
 * version does not send them.
 */
export function appendNodeLegend(text: string, nodes: readonly NamedNode[] | undefined): string {
  if (nodes === undefined || nodes.length === 0) return text;
  const names = nodes.map(({ nodeId, nodeName }) => `${formatNodeId(nodeId)} ${nodeName}`);
  return `${text}\n\nNodes: ${names.join(", ")}`;
}
