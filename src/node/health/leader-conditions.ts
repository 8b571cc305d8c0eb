/** Detects partitions whose leader other nodes can reach, but this node cannot. */

import type { ConditionFinding } from "#base/conditions";
import { decodeJson } from "#base/json-bytes";
import type { Cluster, NodeReport } from "#cluster";

const TIMEOUT_MS = 3_000;
const REPORT_SERVICE = "cluster.report";

/** The parts of the cluster needed to query other nodes for their partitions' leaders. */
export type LeaderCheckDependencies = Pick<Cluster, "calls" | "membership">;

/**
 * Returns the partitions whose leader this node cannot reach, although another node, which it can
 * reach, reports following that leader. Sends no requests while all nodes are alive.
 */
export async function findUnreachableLeaders({
  membership,
  calls,
}: LeaderCheckDependencies): Promise<readonly ConditionFinding[]> {
  const { self } = membership;
  const others = membership.nodes().filter(({ nodeId }) => nodeId !== self.nodeId);
  const missing = new Set(others.flatMap(({ nodeId, isAlive }) => (isAlive ? [] : [nodeId])));
  if (missing.size === 0) return [];
  const reports = await Promise.all(
    others.map(async ({ nodeId, isAlive }): Promise<readonly NodeReport[]> => {
      if (!isAlive) return [];
      try {
        const target = { nodeId, service: REPORT_SERVICE };
        const reply = await calls.call(target, new Uint8Array(0), { timeoutMs: TIMEOUT_MS });
        return [decodeJson<NodeReport>(reply)];
      } catch {
        return []; // Another check reports nodes that do not respond.
      }
    }),
  );
  const leaders = new Map<number, { readonly term: number; readonly leaderNode: number }>();
  for (const { replicas } of reports.flat()) {
    for (const { partitionId, term, leaderNode, isStopped } of replicas) {
      const isNewer = term > (leaders.get(partitionId)?.term ?? 0);
      if (leaderNode === undefined || isStopped || !isNewer) continue;
      leaders.set(partitionId, { term, leaderNode });
    }
  }
  return [...leaders].flatMap(([partition, { leaderNode }]) =>
    missing.has(leaderNode) ? [{ partition, detail: `N${leaderNode} leads it` }] : [],
  );
}
