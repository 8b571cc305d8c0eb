/** The list of cluster nodes that a node sends to handlers that dial in. */
import { protoCodecOf } from "#core/messages/message";

export interface KnownNode {
  readonly nodeId: number;
  /** The URL that the node advertises for its ingress; empty if it has advertised none. */
  readonly ingress: string;
}

/** The nodes of a cluster, as one of them sees them. */
export interface KnownNodes {
  /** Random identity of the cluster. */
  readonly cluster: string;
  /** The node that sends this list. */
  readonly nodeId: number;
  readonly nodes: readonly KnownNode[];
}

export const knownNodesMessage = protoCodecOf<KnownNodes>("stet.deployment.v1.Nodes");
