/** Builds the response of `/health`. */

import type { BackupHealth } from "#backup/backups/watch-backups";
import type { ConditionKind } from "#base/condition-table";
import { type Condition, splitNoticeConditions } from "#base/conditions";
import { formatDuration } from "#base/duration";
import type { Cluster } from "#cluster";
import { CONDITION_KINDS } from "#core/conditions/condition-table";

/** A problem or notice in the response of `/health`. */
export interface HealthProblem {
  readonly component: Condition["component"];
  /** Set if the problem concerns a partition. */
  readonly partition_id?: number;
  readonly node_id?: string;
  readonly deployment_id?: string;
  readonly setting?: string;
  readonly code: string;
  readonly severity: Condition["severity"];
  readonly message: string;
  /** The recommended action for the operator. */
  readonly action: string;
  readonly since: string;
  /** The number of further problems with this code that are not listed. */
  readonly unlisted_count?: number;
}

/** The response of `/health`: Restate's fields, plus the list of problems. */
export interface NodeHealth {
  readonly status: "StartingUp" | "Alive" | "ShuttingDown";
  /** Such as `N1:2`: node and incarnation. */
  readonly node_id: string | null;
  readonly cluster_name: string;
  readonly roles: readonly string[];
  /** The uptime, such as `8s 975ms`. */
  readonly age: string;
  readonly admin_status: string;
  readonly worker_status: string;
  readonly log_server_status: string;
  readonly metadata_server_status: string;
  readonly partition_table_version: number;
  readonly problems: readonly HealthProblem[];
  /**
   * Informational conditions, which the operator may have caused on purpose. Omitted if there are
   * none.
   */
  readonly notices?: readonly HealthProblem[];
  /** Missing unless the cluster makes backups. */
  readonly backup?: BackupHealth;
}

/** The inputs from which the health of a node is computed. */
export interface HealthSources {
  readonly cluster: Pick<Cluster, "membership" | "table">;
  /** The active conditions. */
  readonly problems: readonly Condition[];
  readonly roles: readonly string[];
  readonly startedAtMs: number;
  readonly nowMs: number;
  readonly isStopping: boolean;
  /** True until the ingress is open. */
  readonly isStarting?: boolean;
}

const STARTING = "StartingUp";
const READY = "Ready";
const DEGRADED = "Degraded";

/** Health of a node that belongs to no cluster yet, or has not opened its partitions. */
export function startingHealth({
  clusterName,
  problems,
  roles,
  startedAtMs,
  nowMs,
}: Pick<HealthSources, "problems" | "roles" | "startedAtMs" | "nowMs"> & {
  readonly clusterName: string;
}): NodeHealth {
  return {
    status: "StartingUp",
    node_id: null,
    cluster_name: clusterName,
    roles,
    age: printAge(nowMs - startedAtMs),
    admin_status: "StartingUp",
    worker_status: "StartingUp",
    log_server_status: "StartingUp",
    metadata_server_status: "AwaitingProvisioning",
    partition_table_version: 0,
    ...printConditions(problems),
  };
}

/** Reads the health of a node; cheap enough for a probe every second. */
export function readHealth(sources: HealthSources): NodeHealth {
  const { cluster, problems, roles, isStopping, isStarting = false } = sources;
  const { self, clusterName } = cluster.membership;
  const isAffected = (component: Condition["component"]): boolean =>
    problems.some((each) => each.component === component && each.severity === "critical");
  return {
    status: isStopping ? "ShuttingDown" : isStarting ? STARTING : "Alive",
    node_id: `N${self.nodeId}:${self.generation}`,
    cluster_name: clusterName,
    roles,
    age: printAge(sources.nowMs - sources.startedAtMs),
    admin_status: isStarting ? STARTING : READY,
    worker_status: isAffected("partition") ? DEGRADED : READY,
    log_server_status: isAffected("log") ? DEGRADED : READY,
    metadata_server_status: isAffected("metadata") ? DEGRADED : "Member",
    partition_table_version: cluster.table.version,
    ...printConditions(problems),
  };
}

const KINDS: Readonly<Record<string, ConditionKind>> = CONDITION_KINDS;

/** Whether the node can do its work. This decides the HTTP status that health probes get. */
export function isNodeFit({ status, problems }: NodeHealth): boolean {
  return status === "Alive" && problems.every(({ code }) => KINDS[code]?.isNodeUnfit !== true);
}

function printConditions(all: readonly Condition[]): Pick<NodeHealth, "problems" | "notices"> {
  const { conditions, notices } = splitNoticeConditions(all);
  const problems = conditions.map(printProblem);
  return notices === undefined ? { problems } : { problems, notices: notices.map(printProblem) };
}

function printProblem(condition: Condition): HealthProblem {
  const { component, partition, node, deployment, setting, unlistedCount } = condition;
  return {
    component,
    ...(partition === undefined || partition < 0 ? {} : { partition_id: partition }),
    ...(node === undefined ? {} : { node_id: `N${node}` }),
    ...(deployment === undefined ? {} : { deployment_id: deployment }),
    ...(setting === undefined ? {} : { setting }),
    code: condition.code,
    severity: condition.severity,
    message: condition.message,
    action: condition.action,
    since: new Date(condition.sinceMs).toISOString(),
    ...(unlistedCount === undefined ? {} : { unlisted_count: unlistedCount }),
  };
}

function printAge(durationMs: number): string {
  const wholeMs = Math.round(durationMs);
  return wholeMs > 0 ? formatDuration(wholeMs) : "0ms";
}
