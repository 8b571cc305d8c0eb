import { sleep } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { MultiRaft } from "../multiraft/multi-raft.ts";
import type { Replica } from "../multiraft/replica.ts";
import {
  buildReplicaReport,
  type NodeReport,
  nodeCanLead,
  type ReplicaReport,
} from "../placement/node-report.ts";
import { raftGroupOfPartition } from "../placement/replica-manager.ts";

/** Reports of all replicas of a node, the metadata group's first. */
export function buildReplicaReports(multiRaft: MultiRaft): readonly ReplicaReport[] {
  return multiRaft
    .replicas()
    .map((replica) =>
      buildReplicaReport(replica.partitionId, replica.status(), (id) => replica.nodeOf(id)),
    );
}

/** Encodes the response of the service `cluster.report`. */
export function encodeNodeReport(report: NodeReport): Uint8Array {
  return encodeJson(report);
}

/**
 * Handles the service `cluster.transfer-leader`: starts the leadership transfer of a partition that
 * this node leads.
 */
export function handleLeaderTransfer(multiRaft: MultiRaft, payload: Uint8Array): Uint8Array {
  const { partitionId, nodeId } = decodeJson(payload) as { partitionId: number; nodeId: number };
  const replica = multiRaft.replica(raftGroupOfPartition(partitionId));
  if (replica?.isLeader !== true) {
    throw new ClusterError("NOT_LEADER", `Partition ${partitionId} is not led here`);
  }
  // Refuse a transfer to a dead node: it would take a second to fail, and the partition accepts no
  // proposals meanwhile.
  if (!multiRaft.isAlive(nodeId)) {
    throw new ClusterError("NODE_UNREACHABLE", `Node ${nodeId} does not answer`);
  }
  replica.transferLeadership(nodeId);
  return encodeJson({});
}

export interface LeadershipDrainOptions {
  readonly multiRaft: MultiRaft;
  readonly nodeId: number;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly deadlineMs: number;
  isAlive(nodeId: number): boolean;
  /**
   * Whether another node runs on this machine. Such a node is a poor successor as leader, since it
   * is probably also stopping or out of disk space.
   */
  isNeighbour(nodeId: number): boolean;
  /** Requests status reports from some nodes. Nodes that do not respond in time are left out. */
  reportsOf(nodeIds: readonly number[], timeoutMs: number): Promise<readonly NodeReport[]>;
}

const POLL_MS = 10;
/**
 * A transfer that has not completed within this time is retried, with the best candidate at that
 * point.
 */
const REPEAT_MS = 300;

/**
 * Transfers the leadership of every group that this node leads, concurrently. Resolves when no
 * group with a suitable successor is left, or at the deadline.
 */
export async function drainLeadership(options: LeadershipDrainOptions): Promise<void> {
  const { multiRaft, clock, scheduler } = options;
  const endMs = clock.monotonicMs() + options.deadlineMs;
  const requestedAtMs = new Map<number, number>();
  let unfit: readonly number[] = [];
  let reportedAtMs = Number.NEGATIVE_INFINITY;
  for (;;) {
    const led = multiRaft
      .replicas()
      .map((replica) => ({ replica, candidates: candidatesOf(replica, options) }));
    if (clock.monotonicMs() - reportedAtMs >= REPEAT_MS) {
      const nodeIds = led.flatMap(({ candidates }) => candidates.map(({ node }) => node));
      const reports = await options.reportsOf([...new Set(nodeIds)], REPEAT_MS);
      unfit = reports.filter((report) => !nodeCanLead(report)).map(({ nodeId }) => nodeId);
      reportedAtMs = clock.monotonicMs();
    }
    const nowMs = clock.monotonicMs();
    const open = led.flatMap(({ replica, candidates }) => {
      const fit = candidates.filter(({ node }) => !unfit.includes(node));
      const successor = bestOf(fit, replica.group, options);
      return successor === undefined ? [] : [{ replica, successor }];
    });
    // A replica whose core has stepped down tells its state machine only in the next turn.
    const isSteppingDown = led.some(
      ({ replica }) => replica.isLeader && replica.status().role !== "leader",
    );
    if ((open.length === 0 && !isSteppingDown) || nowMs >= endMs) return;
    for (const { replica, successor } of open) {
      if (nowMs - (requestedAtMs.get(replica.group) ?? Number.NEGATIVE_INFINITY) < REPEAT_MS)
        continue;
      requestedAtMs.set(replica.group, nowMs);
      replica.transferLeadership(successor);
    }
    await sleep(scheduler, POLL_MS);
  }
}

interface Candidate {
  readonly node: number;
  readonly match: number;
}

/** Returns the live voters on other nodes, if this replica leads. */
function candidatesOf(
  replica: Replica,
  { nodeId, isAlive }: LeadershipDrainOptions,
): readonly Candidate[] {
  if (!replica.isLeader || replica.isStopped) return [];
  const { confState, progress } = replica.status();
  return progress.flatMap(({ id, match }) => {
    const node = confState.voters.includes(id) ? replica.nodeOf(id) : undefined;
    return node === undefined || node === nodeId || !isAlive(node) ? [] : [{ node, match }];
  });
}

/**
 * Picks the next leader: the candidate with the longest log, preferring those on other machines.
 * The group id breaks ties, so that no single node gets all leaderships.
 */
function bestOf(
  candidates: readonly Candidate[],
  group: number,
  { isNeighbour }: LeadershipDrainOptions,
): number | undefined {
  const away = candidates.filter(({ node }) => !isNeighbour(node));
  const open = away.length === 0 ? candidates : away;
  const longest = Math.max(...open.map(({ match }) => match));
  const equals = open.filter(({ match }) => match === longest);
  return equals[group % equals.length]?.node;
}
