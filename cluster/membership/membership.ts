import type { NodeStorageState, WorkerState } from "./nodes-document.ts";

export interface NodeInfo {
  readonly nodeId: number;
  readonly nodeName: string;
  /**
   * Incremented at every start of the node, so a higher value means a new incarnation; 0 if
   * unknown.
   */
  readonly generation: number;
  /** Address that other nodes connect to; empty for a node without peers. */
  readonly address: string;
  readonly roles: readonly string[];
  /** Failure domain, as region or region.zone; empty when it was not given. */
  readonly location: string;
  /** Name of the first node on the same machine. Missing if the node is alone on its machine. */
  readonly machine?: string | undefined;
  readonly workerState: WorkerState;
  readonly storageState: NodeStorageState;
  /** True while the local node and the described node receive each other's messages. */
  readonly isAlive: boolean;
}

/** The nodes of the cluster, with their addresses and liveness. */
export interface Membership {
  readonly self: NodeInfo;
  readonly clusterName: string;
  /** Random identity of the cluster, generated when it was provisioned. */
  readonly clusterFingerprint: bigint;
  /** All known nodes by ascending id, this one included. */
  nodes(): readonly NodeInfo[];
  /** Calls back after every change until the returned function is called. */
  watch(callback: (nodes: readonly NodeInfo[]) => void): () => void;
}
