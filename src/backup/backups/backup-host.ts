import type { Clock, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { Cluster } from "#cluster";
import { formatAllows } from "#core/records/formats";
import type { ObjectStore } from "#platform/object-store/object-store";
import type { PartitionHost } from "#runtime/partition/index";
import type { BackupOrigin } from "./backup-format.ts";

export interface BackupSettings {
  /** The time between automatic backups. If undefined, backups are made only on request. */
  readonly intervalMs: number | undefined;
  /** The time between two segments of the archive. If undefined, the log is not archived. */
  readonly archiveIntervalMs: number | undefined;
  readonly keptCount: number;
  readonly keptMs: number | undefined;
}

/** The settings and dependencies that the backup code gets from its node. */
export interface BackupNodeContext {
  /** The root of the backup destination. */
  readonly root: ObjectStore;
  /** The folder of this cluster. */
  readonly store: ObjectStore;
  readonly settings: BackupSettings;
  readonly origin: BackupOrigin;
  readonly build: string;
  readonly cluster: Pick<Cluster, "calls" | "metadata" | "membership" | "table" | "format">;
  readonly partitions: PartitionHost;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly logger: Logger;
  /** True while the cluster is paused. It then makes backups only on request. */
  isPaused(): boolean;
  /**
   * Rejects if the cluster must not be backed up even on request, as during an unfinished import.
   */
  requireRestorable(metadata: Cluster["metadata"]): Promise<void>;
  /** Returns the fraction of time that the node is busy, from 0 to 1. */
  busyShare(): number;
}

/** True if the cluster makes backups and archives its log automatically. */
export function makesAutomaticBackups({ cluster, isPaused }: BackupNodeContext): boolean {
  return !isPaused() && formatAllows(cluster.format, "cuts");
}
