/** What a node tells handlers that dial in of the nodes there are. */
import { messageOf } from "#core/messages/message";

export interface KnownNode {
  readonly nodeId: number;
  /** URL of its ingress, as it advertises it; empty if it has told none. */
  readonly ingress: string;
}

/** The nodes of a cluster, as one of them sees them. */
export interface KnownNodes {
  /** Random identity of the cluster. */
  readonly cluster: string;
  /** The node that tells. */
  readonly nodeId: number;
  readonly nodes: readonly KnownNode[];
}

export const knownNodesMessage = messageOf<KnownNodes>("stet.deployment.v1.Nodes");
