/**
 * Interprets a cluster's status for the CLI and the admin API, so that both report the same counts
 * and problems.
 */
export type { ClusterProblem, ClusterProblems } from "./cluster-problems.ts";
export { findNotices, findProblems, renderProblems } from "./cluster-problems.ts";
export type { PartitionCounts } from "./count-partitions.ts";
export {
  countPartitions,
  formatPartitionIdRanges,
  METADATA_PARTITION,
} from "./count-partitions.ts";
export type { Machine } from "./group-machines.ts";
export { groupByMachine, hasSharedMachine } from "./group-machines.ts";
export { describeClusterPause, listNames } from "./pause-view.ts";
export type { ClusterView } from "./view-cluster.ts";
export { queryClusterPause, toClusterView } from "./view-cluster.ts";
