/** What is wrong with a cluster, in the words of the table of conditions. */
import { type Condition, describeSubject } from "#base/conditions";
import { plural } from "#base/plural";
import type { NodeReport, PartitionReply, StatusNodeReply, StatusReply } from "#cluster";
import { CONDITION_KINDS, type ConditionCode } from "#core/conditions/condition-table";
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

/** What is left to do in a cluster that may well be healthy. */
export function findNotices({ nodes }: StatusReply): readonly ClusterProblem[] {
  return sayOnce(
    nodes.flatMap((node) =>
      ((node.isAlive && node.report?.notices) || []).map((notice) => ({
        node,
        text: describeCondition(notice),
        action: notice.action,
      })),
    ),
  );
}

/** Problems as text: each with what to do on a line of its own. */
export function renderProblems(problems: readonly ClusterProblem[]): string[] {
  return problems.flatMap(({ message, action }) => [
    `  ${message}`,
    ...(action === undefined ? [] : [`    ${action}`]),
  ]);
}

/** What is said of a node; the text follows its name. */
interface Finding {
  readonly node: StatusNodeReply;
  readonly text: string;
  readonly action: string | undefined;
}

function problemsOfNodes(nodes: readonly StatusNodeReply[]): ClusterProblem[] {
  const findings: Finding[] = [];
  const add = (node: StatusNodeReply, text: string, action?: string): void => {
    findings.push({ node, text, action });
  };
  for (const node of nodes) {
    const { isAlive, report } = node;
    if (!isAlive) add(node, " is down");
    else if (report === undefined) add(node, " does not report");
    else if (report.conditions === undefined) {
      for (const text of describeOldReport(report)) add(node, `: ${text}`);
    }
    if (isAlive && report?.isStarting === true) add(node, " is starting, and takes no calls yet");
    for (const condition of (isAlive ? report?.conditions : undefined) ?? []) {
      // Partitions without a leader are known from all reports together.
      if (condition.code === ("PARTITION_WITHOUT_LEADER" satisfies ConditionCode)) continue;
      add(node, describeCondition(condition), condition.action);
    }
  }
  return sayOnce(findings);
}

/** The text follows the name of a node. */
function describeCondition(condition: Condition): string {
  const subject = describeSubject(condition);
  const more = condition.unlistedCount === undefined ? "" : `, ${condition.unlistedCount} more`;
  return `${subject === "" ? "" : `, ${subject}${more}`}: ${condition.message}`;
}

/** What several nodes say is said once. */
function sayOnce(findings: readonly Finding[]): ClusterProblem[] {
  const found = new Map<string, { readonly nodes: string[]; readonly action?: string }>();
  for (const { node, text, action } of findings) {
    const name = `N${node.nodeId} ("${node.nodeName}")`;
    const known = found.get(text);
    if (known === undefined) found.set(text, { nodes: [name], ...(action && { action }) });
    else known.nodes.push(name);
  }
  return Array.from(found, ([text, { nodes: names, action }]) => ({
    message: `${plural(names.length, "Node")} ${names.join(", ")}${text}`,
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
  return `${plural(partitions.length, "Partition")} ${formatIds(partitions)}`;
}
