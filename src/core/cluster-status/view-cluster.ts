import type { StatusReply } from "#cluster";
import type { BackupFacts } from "#core/api-types/backups";
import type { PauseView } from "#core/api-types/server";
import type { ConditionCode } from "#core/conditions/condition-table";
import { type ClusterProblem, findNotices, findProblems } from "./cluster-problems.ts";
import { countPartitions, type PartitionCounts } from "./count-partitions.ts";

/** The status with its counts and problems, as scripts and pages get it. */
export interface ClusterView extends StatusReply, BackupFacts {
  readonly counts: PartitionCounts;
  /** Sentences on what stops some calls from being served. */
  readonly outages: readonly string[];
  readonly weaknesses: readonly string[];
  /** All of them, with what to do where that is known. */
  readonly problems: readonly ClusterProblem[];
  /** What may be intended; missing if there is nothing. */
  readonly notices?: readonly ClusterProblem[];
  /** Missing unless the cluster is paused. */
  readonly pause?: PauseView;
}

/** Asks what a paused cluster holds; a node that cannot say leaves it to the problems. */
export async function findPause(
  { nodes }: StatusReply,
  ask: (service: "cluster.held") => Promise<Pick<ClusterView, "pause">>,
): Promise<Pick<ClusterView, "pause">> {
  const conditions = nodes.flatMap(({ report }) => report?.conditions ?? []);
  const isPaused = conditions.some(
    ({ code }) => code === ("CLUSTER_PAUSED" satisfies ConditionCode),
  );
  return isPaused ? await ask("cluster.held").catch(() => ({})) : {};
}

/** Says what a status means. */
export function viewCluster(status: StatusReply): ClusterView {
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
