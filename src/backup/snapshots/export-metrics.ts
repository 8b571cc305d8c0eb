import type { Counter, Summary } from "#base/metric";

/** Metrics of snapshot exports and restores. Durations are in seconds. */
export interface SnapshotMetrics {
  readonly uploads: Counter;
  readonly failedUploads: Counter;
  readonly uploadDuration: Summary;
  readonly downloadDuration: Summary;
  readonly failedDownloads: Counter;
}
