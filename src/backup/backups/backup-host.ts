import type { Clock, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { Cluster } from "#cluster";
import { allows } from "#core/records/formats";
import type { ObjectStore } from "#platform/object-store/object-store";
import type { PartitionHost } from "#runtime/partition/index";
import type { Origin } from "./backup-format.ts";

export interface BackupSettings {
  /** Undefined: only on request. */
  readonly intervalMs: number | undefined;
  /** Undefined: the log is not archived. */
  readonly archiveIntervalMs: number | undefined;
  readonly keptCount: number;
  readonly keptMs: number | undefined;
}

/** What backups take from their node. */
export interface BackupHost {
  /** The destination. */
  readonly root: ObjectStore;
  /** The folder of this cluster. */
  readonly store: ObjectStore;
  readonly settings: BackupSettings;
  readonly origin: Origin;
  readonly build: string;
  readonly cluster: Pick<Cluster, "calls" | "metadata" | "membership" | "table" | "format">;
  readonly partitions: PartitionHost;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly logger: Logger;
  /** While it is, the cluster makes backups only on request. */
  isPaused(): boolean;
  /** Rejects if the cluster must not be copied even on request. */
  requireRestorable(metadata: Cluster["metadata"]): Promise<void>;
  /** How much of its time the node works, from 0 to 1. */
  busyShare(): number;
}

/** Whether the cluster makes backups and archives its log without being asked. */
export function isAutomatic({ cluster, isPaused }: BackupHost): boolean {
  return !isPaused() && allows(cluster.format, "cuts");
}
