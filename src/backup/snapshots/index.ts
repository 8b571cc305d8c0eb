/**
 * Exports snapshots of partitions to an object store while the cluster runs, and reads them back
 * for a new cluster.
 *
 * Images are opaque here: state machines write and read them. The caller opens one store per node,
 * and closes it before the exporter, so that the shutdown does not wait for pending requests.
 */
export { ClusterArchive } from "./cluster-archive.ts";
export { ClusterSnapshotFolder } from "./cluster-snapshot-folder.ts";
export { DocumentBackup, documentVersionsKey, readDocuments } from "./document-backup.ts";
export type { SnapshotMetrics } from "./export-metrics.ts";
export { SharedSnapshotFolderCheck } from "./folder-check.ts";
export {
  Heartbeat,
  hasSourceClusterStopped,
  isSourceClusterAlive,
  observeHeartbeat,
} from "./heartbeat.ts";
export { findLatest } from "./read-snapshots.ts";
export { reportSnapshots } from "./report-snapshots.ts";
export { readSeedFromSnapshots } from "./restore-cluster.ts";
export { decodeReport, REPORT_DOCUMENT, type RestoreReport } from "./restore-report.ts";
export { type ArchiveIdentity, ORIGIN_DOCUMENT } from "./snapshot-archive.ts";
export { type ExportedPartition, SnapshotExporter } from "./snapshot-exporter.ts";
export { SnapshotServices } from "./snapshot-services.ts";
