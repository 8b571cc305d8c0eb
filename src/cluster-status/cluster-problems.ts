/** What is wrong with a cluster, in the words of the table of conditions. */
import { CONDITION_KINDS } from "#base/condition-table";
import { describeSubject } from "#base/conditions";
import type { NodeReport, PartitionReply, StatusNodeReply, StatusReply } from "#cluster";
import { formatIds, METADATA_PARTITION } from "./count-partitions.ts";

/** Something that is wrong, and what to do about it where that is known. */
export interface ClusterProblem {
  readonly message: string;
  readonly action?: string;
}

/** Everything that is wrong. */
export interface ClusterProblems {
  /** What stops some calls from being served. */
  readonly outages: readonly ClusterProblem[];
  readonly weaknesses: readonly ClusterProblem[];
}

const LEADERLESS = CONDITION_KINDS.PARTITION_WITHOUT_LEADER;

/** Finds what is wrong: what partitions show, and what the nodes say of themselves. */
export function findProblems(status: StatusReply): ClusterProblems {
  const { nodes, partitions, metadata } = status;
  const outages: ClusterProblem[] = [];
  const { action } = LEADERLESS;
  const leaderless = partitions.filter(({ leaderNode }) => leaderNode === undefined);
  const helpless = partitions.filter(({ hasQuorum }) => !hasQuorum);
  const thin = partitions.filter((each) => each.isUnderReplicated && each.hasQuorum);
  if (metadata === undefined) {
    outages.push({ message: "The metadata has no leader: nothing can be changed", action });
  }
  if (partitions.length === 0) outages.push({ message: "There are no partitions yet" });
  if (leaderless.length > 0) {
    outages.push({ message: `${nameOf(leaderless)}: ${LEADERLESS.meaning}`, action });
  }
  if (helpless.length > 0) {
    outages.push({ message: `${nameOf(helpless)}: too few replicas are up`, action });
  }
  const weaknesses: ClusterProblem[] = [];
  if (thin.length > 0) {
    weaknesses.push({ message: `${nameOf(thin)}: not all replicas are there and up` });
  }
  return { outages, weaknesses: [...weaknesses, ...problemsOfNodes(nodes)] };
}

/** What the nodes point out, though the cluster is healthy; what several say is said once. */
export function findNotices({ nodes }: StatusReply): readonly ClusterProblem[] {
  const noticing = nodes.flatMap(({ report, ...node }) => {
    if (!node.isAlive || report?.notices === undefined) return [];
    return [{ ...node, report: { ...report, isStarting: false, conditions: report.notices } }];
  });
  return problemsOfNodes(noticing);
}

/** Problems as text: each with what to do on a line of its own. */
export function renderProblems(problems: readonly ClusterProblem[]): string[] {
  return problems.flatMap(({ message, action }) => [
    `  ${message}`,
    ...(action === undefined ? [] : [`    ${action}`]),
  ]);
}

/** What several nodes say is said once. */
function problemsOfNodes(nodes: readonly StatusNodeReply[]): ClusterProblem[] {
  const found = new Map<string, { readonly nodes: string[]; readonly action?: string }>();
  const add = (node: string, text: string, action?: string): void => {
    const known = found.get(text);
    if (known === undefined) found.set(text, { nodes: [node], ...(action && { action }) });
    else known.nodes.push(node);
  };
  for (const { nodeId, nodeName, isAlive, report } of nodes) {
    const node = `N${nodeId} ("${nodeName}")`;
    if (!isAlive) add(node, " is down");
    else if (report === undefined) add(node, " does not report");
    else if (report.conditions === undefined) {
      for (const text of describeOldReport(report)) add(node, `: ${text}`);
    }
    if (isAlive && report?.isStarting === true) add(node, " is starting, and takes no calls yet");
    for (const condition of (isAlive ? report?.conditions : undefined) ?? []) {
      // Partitions without a leader are known from all reports together.
      if (condition.code === "PARTITION_WITHOUT_LEADER") continue;
      const subject = describeSubject(condition);
      const more = condition.unlistedCount === undefined ? "" : `, ${condition.unlistedCount} more`;
      const about = subject === "" ? "" : `, ${subject}${more}`;
      add(node, `${about}: ${condition.message}`, condition.action);
    }
  }
  return Array.from(found, ([text, { nodes: names, action }]) => ({
    message: `${names.length === 1 ? "Node" : "Nodes"} ${names.join(", ")}${text}`,
    ...(action === undefined ? {} : { action }),
  }));
}

/** For builds that do not say what is wrong in words. */
function describeOldReport({ storageState, replicas }: NodeReport): string[] {
  const stopped = replicas.filter(({ isStopped }) => isStopped);
  return [
    ...(storageState === "ready" ? [] : [storageState]),
    ...stopped.map(({ partitionId }) => {
      const name = partitionId === METADATA_PARTITION ? "metadata" : `partition ${partitionId}`;
      return `the replica of ${name} has stopped`;
    }),
  ];
}

function nameOf(partitions: readonly PartitionReply[]): string {
  return `${partitions.length === 1 ? "Partition" : "Partitions"} ${formatIds(partitions)}`;
}
