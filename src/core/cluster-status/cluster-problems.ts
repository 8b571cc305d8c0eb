/** Derives a cluster's problems from its status, using the texts of the condition table. */
import { type Condition, describeConditionSubject } from "#base/conditions";
import { plural } from "#base/plural";
import type { NodeReport, PartitionReply, StatusNodeReply, StatusReply } from "#cluster";
import { CONDITION_KINDS, type ConditionCode } from "#core/conditions/condition-table";
import { formatPartitionIdRanges, METADATA_PARTITION } from "./count-partitions.ts";

/** A problem of the cluster, with the recommended action if one is known. */
export interface ClusterProblem {
  readonly message: string;
  readonly action?: string;
}

/** All problems of a cluster, by severity. */
export interface ClusterProblems {
  /** Problems that prevent some calls from being served. All other problems are `weaknesses`. */
  readonly outages: readonly ClusterProblem[];
  readonly weaknesses: readonly ClusterProblem[];
}

const MIB = 1024 * 1024;
const LEADERLESS = CONDITION_KINDS.PARTITION_WITHOUT_LEADER;

/**
 * Finds the cluster's problems, from the state of its partitions and the conditions that its nodes
 * report.
 */
export function findProblems(status: StatusReply): ClusterProblems {
  const { nodes, partitions, metadata, bytesToCopy } = status;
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
    const rest = bytesToCopy ? `; about ${Math.ceil(bytesToCopy / MIB)} MiB still to copy` : "";
    weaknesses.push({ message: `${nameOf(thin)}: not all replicas are there and up${rest}` });
  }
  return { outages, weaknesses: [...weaknesses, ...problemsOfNodes(nodes)] };
}

/** Returns the nodes' notices: conditions that may need action, but leave the cluster healthy. */
export function findNotices({ nodes, smallQuorum }: StatusReply): readonly ClusterProblem[] {
  const ofNodes = mergeFindings(
    nodes.flatMap((node) =>
      ((node.isAlive && node.report?.notices) || []).map((notice) => ({
        node,
        text: describeCondition(notice),
        action: notice.action,
      })),
    ),
  );
  const action = 'Add nodes, or accept fewer copies with "stet config set --replication"';
  const small = smallQuorum === undefined ? [] : [{ message: smallQuorum, action }];
  return [...small, ...findUnequalTimeouts(nodes), ...ofNodes];
}

/** A node votes for no new leader until its own timeout is over, so the longest one can decide. */
function findUnequalTimeouts(nodes: readonly StatusNodeReply[]): ClusterProblem[] {
  const known = nodes.filter(({ report }) => report?.electionMs !== undefined);
  const groups = Array.from(
    Map.groupBy(known, ({ report }) => report?.electionMs),
    ([ms, members]) => `${ms} ms on ${members.map(({ nodeId }) => `N${nodeId}`).join(", ")}`,
  );
  if (groups.length < 2) return [];
  const cause = "The election timeouts differ, so a failover can take as long as the longest";
  const action = "Give all nodes the same raft.election-ticks and raft.tick-interval";
  return [{ message: `${cause}: ${groups.join("; ")}`, action }];
}

/** Formats problems as indented lines, each followed by its action on a separate line. */
export function renderProblems(problems: readonly ClusterProblem[]): string[] {
  return problems.flatMap(({ message, action }) => [
    `  ${message}`,
    ...(action === undefined ? [] : [`    ${action}`]),
  ]);
}

/** A problem of one node. `text` is printed after the node's name. */
interface Finding {
  readonly node: StatusNodeReply;
  readonly text: string;
  readonly action: string | undefined;
}

const UNREACHABLE = ": running, but not reachable at the advertised address";

/** The texts that begin with a verb, in the form for several nodes. */
const PLURALS: Readonly<Record<string, string>> = {
  " is down": " are down",
  " does not report": " do not report",
  " is starting, and takes no calls yet": " are starting, and take no calls yet",
};

function problemsOfNodes(nodes: readonly StatusNodeReply[]): ClusterProblem[] {
  const findings: Finding[] = [];
  const add = (node: StatusNodeReply, text: string, action?: string): void => {
    findings.push({ node, text, action });
  };
  for (const node of nodes) {
    const { isAlive, report } = node;
    if (!isAlive) findings.push(...explainAbsence(node, nodes));
    else if (report === undefined) add(node, " does not report");
    else if (report.conditions === undefined) {
      for (const text of describeOldReport(report)) add(node, `: ${text}`);
    }
    if (isAlive && report?.isStarting === true) add(node, " is starting, and takes no calls yet");
    const conditions = report?.conditions ?? node.storeConditions;
    for (const condition of (isAlive ? conditions : undefined) ?? []) {
      // Skip a single node's report of a leaderless partition. `findProblems` decides that from the
      // reports of all nodes together.
      if (condition.code === ("PARTITION_WITHOUT_LEADER" satisfies ConditionCode)) continue;
      const unfit = nodes.find(({ nodeId }) => isVerdictOn(nodeId, condition));
      if (unfit === undefined) add(node, describeCondition(condition), condition.action);
      else if (node === reporterOf(unfit, nodes))
        add(unfit, `: ${condition.message}`, condition.action);
    }
  }
  return mergeFindings(findings);
}

function isVerdictOn(nodeId: number, { code, node }: Condition): boolean {
  return code === ("NODE_CANNOT_LEAD" satisfies ConditionCode) && node === nodeId;
}

/** Every node reports an unfit one. Its own report counts, unless a bad link has lost that. */
function reporterOf(unfit: StatusNodeReply, nodes: readonly StatusNodeReply[]) {
  if (unfit.report !== undefined) return unfit;
  return nodes.find(
    ({ isAlive, report }) =>
      isAlive && report?.conditions?.some((each) => isVerdictOn(unfit.nodeId, each)),
  );
}

/** Says why a node seems down. It is not down if the cause is a wrong advertised address. */
function explainAbsence(node: StatusNodeReply, nodes: readonly StatusNodeReply[]): Finding[] {
  const said = nodes
    .flatMap(({ isAlive, report }) => (isAlive ? [report?.conditions, report?.notices] : []))
    .flatMap((conditions) => conditions ?? []);
  const under = (code: ConditionCode) => said.filter((condition) => condition.code === code);
  // This node has answered another one, which reports that its own address is wrong.
  const name = `N${node.nodeId} ("${node.nodeName}")`;
  if (under("ADDRESS_UNREACHABLE").some(({ message }) => message.includes(name))) return [];
  const isHeard = under("PEER_ADDRESS_UNREACHABLE").some((each) => each.node === node.nodeId);
  if (!isHeard) return [{ node, text: " is down", action: undefined }];
  return [{ node, text: UNREACHABLE, action: CONDITION_KINDS.ADDRESS_UNREACHABLE.action }];
}

/** Describes a condition, as text to append to a node's name. */
function describeCondition(condition: Condition): string {
  const subject = describeConditionSubject(condition);
  const more = condition.unlistedCount === undefined ? "" : `, ${condition.unlistedCount} more`;
  // Without "about", the other node would read as one more of those that report.
  const about = subject.startsWith("node ") ? "about " : "";
  return `${subject === "" ? "" : `, ${about}${subject}${more}`}: ${condition.message}`;
}

/** Merges findings with the same text into one problem that names all their nodes. */
function mergeFindings(findings: readonly Finding[]): ClusterProblem[] {
  const found = new Map<string, { readonly nodes: string[]; readonly action?: string }>();
  for (const { node, text, action } of findings) {
    const name = `N${node.nodeId} ("${node.nodeName}")`;
    const known = found.get(text);
    if (known === undefined) found.set(text, { nodes: [name], ...(action && { action }) });
    else known.nodes.push(name);
  }
  return Array.from(found, ([text, { nodes: names, action }]) => {
    const predicate = (names.length > 1 && PLURALS[text]) || text;
    const message = `${plural(names.length, "Node")} ${names.join(", ")}${predicate}`;
    return { message, ...(action === undefined ? {} : { action }) };
  });
}

/** Describes the problems of a node whose version does not report conditions. */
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
  return `${plural(partitions.length, "Partition")} ${formatPartitionIdRanges(partitions)}`;
}
