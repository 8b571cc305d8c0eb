import {
  type BackupHealth,
  backupHealthOf,
  reportBackupConditions,
} from "#backup/backups/watch-backups";
import type { BackupStatus } from "#core/api-types/backups";
import { ServerError } from "#core/errors/index";
import type { Feature, NodeParts } from "../feature.ts";

/** Creates backups and archives the log, if the node has a destination for them. */
export function openBackups(parts: NodeParts): Feature {
  const { cluster, host, stores, conditions, configuration } = parts;
  const { backups } = stores;
  if (backups === undefined) return refuseBackups(parts);
  backups.start(cluster, host);
  const { clock } = parts.world;
  const gauges = parts.metrics.backups;
  const feed = (
    gauge: typeof gauges.age,
    read: (health: BackupHealth, status: BackupStatus) => number | null | undefined,
  ): void => {
    gauge.from(() => {
      const status = backups.status;
      const value = status && read(backupHealthOf(status, clock.nowMs()), status);
      return typeof value === "number" ? [[[], value]] : [];
    });
  };
  feed(gauges.age, (health) => health.age_seconds);
  feed(gauges.isFailed, (health) => Number(health.result === "failed"));
  feed(gauges.archiveLag, (health) => health.archive_lag_seconds);
  feed(gauges.count, (_, { count }) => count);
  feed(gauges.size, (_, { last }) => last?.bytes);
  feed(gauges.duration, (_, { last }) => last && last.durationMs / 1_000);
  const { archiveIntervalMs } = configuration.backup;
  return {
    reportConditions: () =>
      reportBackupConditions(conditions, backups.status, {
        nowMs: clock.nowMs(),
        archiveIntervalMs,
      }),
    close: () => backups.close(),
  };
}

function refuseBackups({ cluster, configuration }: NodeParts): Feature {
  const { nodeName } = configuration.node;
  for (const action of ["create", "status", "list", "delete", "takeOver"] as const) {
    cluster.calls.register(`backups.${action}`, async () => {
      throw new ServerError("BACKUPS_OFF", `Node "${nodeName}" has no backup.destination`);
    });
  }
  return {};
}
