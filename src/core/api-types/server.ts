/** Replies about the server and its cluster. */

import type { ClusterBackupInfo } from "./backups.ts";
import type { MetadataEffect } from "./registry.ts";

/** `GET /version` */
export interface VersionReply {
  /** The version of Restate that the server is compatible with. */
  readonly version: string;
  /** Stet's own version. Missing if the server is Restate. */
  readonly stet_version?: string;
  readonly min_admin_api_version: number;
  readonly max_admin_api_version: number;
  readonly ingress_endpoint?: string;
  /** Whether callers of the ingress need a token. Missing if the server is Restate or Stet 0.4. */
  readonly ingress_requires_token?: boolean;
  readonly features: unknown;
}

/** `GET /cluster-health` */
export interface ClusterHealth {
  readonly cluster_name: string;
  readonly metadata_cluster_health: { readonly members: readonly unknown[] };
}

/** `GET /stet/vqueues` */
export interface PausedQueues {
  readonly paused: readonly string[];
}

/**
 * The services of a cluster that was paused after a restore: `released` ones run again, and `held`
 * ones still wait. Both lists are sorted by name.
 */
export interface ClusterPauseView {
  readonly released: readonly string[];
  readonly held: readonly string[];
}

/**
 * The reply to the requests that resume a paused cluster (`cluster.release`), resume some of its
 * services (`cluster.releaseServices`), or list the services that are still paused
 * (`cluster.held`).
 */
export interface ClusterResumeReply {
  /**
   * False if the cluster was not paused, so there was nothing to resume. The reply to the query
   * `cluster.held` omits this field.
   */
  readonly wasPaused?: boolean;
  /**
   * The services that are resumed and those that are still paused. Missing once the whole cluster
   * runs.
   */
  readonly pause?: ClusterPauseView | undefined;
}

/**
 * The reply to `cluster.upgradePlan`: a preview of what finishing the cluster's upgrade will
 * change.
 */
export interface UpgradePlan {
  readonly format: number;
  /** The data format version that the cluster will have after `cluster.finishUpgrade`. */
  readonly newestFormat: number;
  readonly services: readonly UpgradedService[];
}

/** A service with stored metadata that begins to apply when the upgrade is finished. */
export interface UpgradedService {
  readonly name: string;
  readonly deploymentId: string;
  readonly effects: readonly MetadataEffect[];
}

/**
 * The part of the response to `GET /stet/cluster` that the console reads. The console cannot use
 * the full type, `ClusterView`, which depends on code that does not compile for a browser.
 */
export interface ClusterOverview extends ClusterBackupInfo {
  readonly answeredBy: number;
  readonly nodes: readonly ClusterNode[];
  readonly partitions: readonly PartitionOverview[];
  readonly outages: readonly string[];
  readonly weaknesses: readonly string[];
  readonly problems: readonly { readonly message: string; readonly action?: string | undefined }[];
  /**
   * Node conditions that leave the cluster healthy and may be intended by the operator. Missing if
   * there are none.
   */
  readonly notices?: ClusterOverview["problems"];
  /**
   * The services that are resumed and those that are still paused. Missing unless the cluster is
   * paused.
   */
  readonly pause?: ClusterPauseView;
}

export interface ClusterNode {
  readonly nodeId: number;
  readonly nodeName: string;
  /**
   * The name of the first node on the same machine. Set only if that machine runs several nodes.
   */
  readonly machine?: string | undefined;
  readonly isAlive: boolean;
  readonly workerState: string;
  /** The node's status report. Missing if the node did not respond. */
  readonly report?: { readonly uptimeMs: number } | undefined;
}

export interface PartitionOverview {
  readonly partitionId: number;
  readonly leaderNode?: number | undefined;
  readonly commit?: number | undefined;
  readonly replicas: readonly { readonly nodeId: number }[];
  readonly members: readonly {
    readonly nodeId: number;
    /** The member's Raft role. Missing if its node did not respond. */
    readonly role?: string | undefined;
    readonly applied?: number | undefined;
    readonly isStopped?: boolean | undefined;
  }[];
}
