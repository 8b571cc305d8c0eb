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
import type { OutboxMemoryLimits } from "./leadership/outbox-queue.ts";
import type { PartitionMetrics } from "./partition-metrics.ts";
import type { PartitionPeers } from "./routing/partition-router.ts";

export interface PartitionHostOptions
  extends Pick<LeaderServices, "tracer" | "builtIn" | "onMessageDropped" | "precompress"> {
  readonly engine: KeyValueEngine;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly logger: Logger;
  readonly invoker: NodeInvoker;
  readonly cleanupIntervalMs: number;
  /** The pace of the loops that read whole tables, which they share. */
  readonly scanBytesPerSecond: number;
  schema(): SchemaView;
  /** Key ranges of partitions, which never change. */
  readonly table: PartitionTable;
  readonly peers: PartitionPeers;
  readonly metrics: PartitionMetrics;
  /** The factor by which memory bounds shrink on a small node. The default is 1. */
  readonly memoryScale?: number;
  /** Time that a leader still gets to accept a request after its caller has left. */
  readonly acceptMs?: number;
  /** Interval at which leaders compare replicas; 0 means only on request. Default ten minutes. */
  readonly digestIntervalMs?: number;
  /** Bytes of a partition that its replicas compare at one log index. Default 8 MiB. */
  readonly digestSliceBytes?: number;
  /** Bytes of log payload, over all partitions, that trigger compaction. Default 256 MiB. */
  readonly compactionBytes?: number;
  /** Bytes of a journal above which it is replayed in pieces of this size. Default 1 MiB. */
  readonly journalPieceBytes?: number;
  readonly outbox?: OutboxMemoryLimits;
  /** Replaces this node's replica, which has diverged, with a new one. Retried if it rejects. */
  rebuildReplica?(partitionId: number): Promise<void>;
  /**
   * Returns the log index up to which a partition is saved in the object store, or undefined if log
   * compaction need not wait for that.
   */
  archivedIndex?(partitionId: number): number | undefined;
  /** Returns the storage format in which records may be written. Defaults to the newest. */
  format?(): number;
  /** Returns the encryption for user contents, or undefined if they are stored unencrypted. */
  encryption?(): Encryption | undefined;
  /**
   * While the cluster is paused, returns the resumed services, which alone may run. See
   * `followPause`.
   */
  released?(): ReadonlySet<string> | undefined;
  /** Called after the replicas of a partition that this node leads were compared. */
  onDigestReport?(report: DigestReport): void;
  /** Called when the node cannot continue. The process must stop. */
  onFatal(error: Error): void;
}

/** Result of a comparison of the replicas of a partition. */
export interface DigestReport {
  readonly partitionId: number;
  /** Log index of the state that was compared. */
  readonly index: number;
  readonly verdict: DigestVerdict;
}
