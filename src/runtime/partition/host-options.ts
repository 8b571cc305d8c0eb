import type { Clock, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { PartitionTable } from "#cluster";
import type { KeyValueEngine } from "#engine";
import type { NodeInvoker } from "#runtime/invoker/index";
import type { SchemaView } from "#runtime/schema/index";
import type { Encryption } from "#security/encryption/index";
import type { DigestVerdict } from "./digest/compare-digests.ts";
import type { LeaderServices } from "./leadership/leader-services.ts";
import type { PartitionMetrics } from "./partition-metrics.ts";
import type { PartitionPeers } from "./routing/partition-router.ts";

export interface PartitionHostOptions extends Pick<LeaderServices, "tracer" | "builtIn"> {
  readonly engine: KeyValueEngine;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly logger: Logger;
  readonly invoker: NodeInvoker;
  readonly cleanupIntervalMs: number;
  schema(): SchemaView;
  /** Key ranges of partitions, which never change. */
  readonly table: PartitionTable;
  readonly peers: PartitionPeers;
  readonly metrics: PartitionMetrics;
  /** How long a leader may still take to accept a request after its caller has left. */
  readonly acceptMs?: number;
  /** How often leaders compare replicas; 0 does it on request only. Default ten minutes. */
  readonly digestIntervalMs?: number;
  /** Log payload, over all partitions, after which logs are cut; default 256 MiB. */
  readonly compactionBytes?: number;
  /**
   * Replaces the replica of this node, which differs from the others, by a new one.
   * Called again after a rejection.
   */
  rebuildReplica?(partitionId: number): Promise<void>;
  /** Index up to which an object store covers the log of a partition, if logs wait for that. */
  archivedIndex?(partitionId: number): number | undefined;
  /** Stored format in which records may be written; the newest one if missing. */
  format?(): number;
  /** How contents of users are encrypted and opened; undefined if they are stored as they are. */
  encryption?(): Encryption | undefined;
  /** While the cluster is paused, the only services that run; see `followPause`. */
  released?(): ReadonlySet<string> | undefined;
  /** Replicas of a partition that this node leads were compared. */
  onDigestReport?(report: DigestReport): void;
  /** The node cannot continue: stop the process. */
  onFatal(error: Error): void;
}

/** Result of a comparison of the replicas of a partition. */
export interface DigestReport {
  readonly partitionId: number;
  /** Log index of the state that was compared. */
  readonly index: number;
  readonly verdict: DigestVerdict;
}
