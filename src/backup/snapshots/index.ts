/**
 * Exports snapshots of partitions to an object store while the cluster runs, and reads them back
 * for a new cluster.
 *
 * Images are opaque here: state machines write and read them. The caller opens one store per node,
 * and closes it before the exporter, so that the shutdown does not wait for pending requests.
 */
export { ClusterSnapshotArchive } from "./cluster-archive.ts";
export { ClusterSnapshotFolder } from "./cluster-snapshot-folder.ts";
export {
  ClusterFileWriter,
  documentVersionsKey,
  readDocumentsToBackUp,
} from "./document-backup.ts";
export type { SnapshotMetrics } from "./export-metrics.ts";
export { SharedSnapshotFolderCheck } from "./folder-check.ts";
export {
  HeartbeatFileWriter,
  hasSourceClusterStopped,
  isSourceClusterAlive,
  observeHeartbeat,
} from "./heartbeat.ts";
export { findLatestSnapshot } from "./read-snapshots.ts";
export { reportSnapshotConditions } from "./report-snapshots.ts";
export { readSeedFromSnapshots } from "./restore-cluster.ts";
export {
  decodeRestoreReport,
  RESTORE_REPORT_DOCUMENT,
  type RestoreReport,
} from "./restore-report.ts";
export { type ArchiveIdentity, ORIGIN_DOCUMENT } from "./snapshot-archive.ts";
export { type ExportedPartition, SnapshotExporter } from "./snapshot-exporter.ts";
export { SnapshotServices } from "./snapshot-services.ts";
