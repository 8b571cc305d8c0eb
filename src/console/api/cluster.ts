/** Nodes and partitions: what pages show of `GET /stet/cluster`. */

import type { BackupFacts } from "#core/api-types/backups";
import type { PauseView } from "#core/cluster-status/pause-view";
import { request } from "./client.ts";

export interface ClusterView extends BackupFacts {
  readonly answeredBy: number;
  readonly nodes: readonly ClusterNode[];
  readonly partitions: readonly Partition[];
  readonly outages: readonly string[];
  readonly weaknesses: readonly string[];
  readonly problems: readonly { readonly message: string; readonly action?: string }[];
  /** What may be intended; missing if there is nothing. */
  readonly notices?: ClusterView["problems"];
  /** Missing unless the cluster is paused. */
  readonly pause?: PauseView;
}

export interface ClusterNode {
  readonly nodeId: number;
  readonly nodeName: string;
  /** Name of the first node of its machine, if that has several. */
  readonly machine?: string;
  readonly isAlive: boolean;
  readonly workerState: string;
  /** Missing when the node did not answer. */
  readonly report?: { readonly uptimeMs: number };
}

export interface Partition {
  readonly partitionId: number;
  readonly leaderNode?: number;
  readonly commit?: number;
  readonly replicas: readonly { readonly nodeId: number }[];
  readonly members: readonly {
    readonly nodeId: number;
    /** Missing when its node did not answer. */
    readonly role?: string;
    readonly applied?: number;
    readonly isStopped?: boolean;
  }[];
}

export function getCluster(signal: AbortSignal): Promise<ClusterView> {
  return request(["stet", "cluster"], { signal });
}
