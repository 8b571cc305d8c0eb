import type { MetricRegistry } from "../registry.ts";

/**
 * Metrics of the cluster's backups. Every node with a backup destination reports the same values.
 */
export function backupFamilies(registry: MetricRegistry) {
  return {
    age: registry.readGauge(
      "stet_backup_age_seconds",
      "Time since the moment of the newest complete backup; missing before the first.",
    ),
    isFailed: registry.readGauge("stet_backup_failed", "1 if the last backup has failed, else 0."),
    size: registry.readGauge("stet_backup_size_bytes", "Size of the newest complete backup."),
    duration: registry.readGauge(
      "stet_backup_duration_seconds",
      "How long the newest complete backup took.",
    ),
    count: registry.readGauge("stet_backup_retained", "Backups that can be restored."),
    archiveLag: registry.readGauge(
      "stet_backup_archive_lag_seconds",
      "How long changes have been waiting for the archive of the log: what losing all nodes " +
        "would lose now.",
    ),
  };
}
