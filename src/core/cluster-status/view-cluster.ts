import type { StatusReply } from "#cluster";
import type { ClusterBackupInfo } from "#core/api-types/backups";
import type { ClusterPauseView } from "#core/api-types/server";
import type { ConditionCode } from "#core/conditions/condition-table";
import { type ClusterProblem, findNotices, findProblems } from "./cluster-problems.ts";
import { countPartitions, type PartitionCounts } from "./count-partitions.ts";

/** The cluster's status with derived counts and problems, as scripts and the console receive it. */
export interface ClusterView extends StatusReply, ClusterBackupInfo {
  readonly counts: PartitionCounts;
  /** The messages of the problems that prevent some calls from being served. */
  readonly outages: readonly string[];
  readonly weaknesses: readonly string[];
  /**
   * All problems, whether or not they prevent calls from being served, each with the recommended
   * action if one is known.
   */
  readonly problems: readonly ClusterProblem[];
  /**
   * Node conditions that leave the cluster healthy and may be intended by the operator. Missing if
   * there are none.
   */
  readonly notices?: readonly ClusterProblem[];
  /**
   * The services that are resumed and those that are still paused. Missing unless the cluster is
   * paused.
   */
  readonly pause?: ClusterPauseView;
}

/**
 * If the cluster is paused, queries which services are resumed and which still wait. If that query
 * fails, returns no details, and the pause shows only in the list of problems.
 */
export async function queryClusterPause(
  { nodes }: StatusReply,
  ask: (service: "cluster.held") => Promise<Pick<ClusterView, "pause">>,
): Promise<Pick<ClusterView, "pause">> {
  const conditions = nodes.flatMap(({ report }) => report?.conditions ?? []);
  const isPaused = conditions.some(
    ({ code }) => code === ("CLUSTER_PAUSED" satisfies ConditionCode),
  );
  return isPaused ? await ask("cluster.held").catch(() => ({})) : {};
}

/** Adds counts, problems and notices to a cluster's status. */
export function toClusterView(status: StatusReply): ClusterView {
  const { outages, weaknesses } = findProblems(status);
  const notices = findNotices(status);
  return {
    ...status,
    counts: countPartitions(status.partitions),
    outages: outages.map(({ message }) => message),
    weaknesses: weaknesses.map(({ message }) => message),
    problems: [...outages, ...weaknesses],
    ...(notices.length === 0 ? {} : { notices }),
  };
}
