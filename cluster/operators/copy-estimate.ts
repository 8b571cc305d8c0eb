/** Estimates how much a cluster still has to copy until its partitions have all their replicas. */
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { KeyValueEngine } from "#engine";
import type { NodeCalls } from "#transport";
import { METADATA_PARTITION, type ReplicaReport } from "../placement/node-report.ts";
import type { PartitionReply } from "./replies.ts";

/** The node-to-node service that returns the mean size of a node's replicas. */
export const REPLICA_SIZE_SERVICE = "cluster.replica-size";

const TIMEOUT_MS = 1_000;
const SIZE_PROPERTIES = [
  "rocksdb.live-sst-files-size",
  "rocksdb.live-blob-file-size",
  "rocksdb.cur-size-all-mem-tables",
];

/**
 * Handles `cluster.replica-size`. The store cannot measure the large values of one partition
 * without reading them, so each replica counts as an equal share of the store.
 */
export async function handleReplicaSize(
  engine: KeyValueEngine,
  replicas: readonly ReplicaReport[],
): Promise<Uint8Array> {
  const { properties } = await engine.statistics(SIZE_PROPERTIES);
  const total = SIZE_PROPERTIES.reduce((sum, name) => sum + (properties.get(name) ?? 0), 0);
  const filled = replicas.filter(
    ({ partitionId, applied }) => partitionId !== METADATA_PARTITION && applied > 0,
  );
  return encodeJson({ bytes: Math.ceil(total / Math.max(1, filled.length)) });
}

/**
 * Returns the bytes of the copies that under-replicated partitions lack. Returns `undefined` if
 * there are none, or if a leader does not tell its size.
 */
export async function estimateBytesToCopy(
  partitions: readonly PartitionReply[],
  voterCount: number,
  calls: NodeCalls,
): Promise<number | undefined> {
  const copiesByLeader = new Map<number, number>();
  for (const partition of partitions) {
    const { leaderNode, isUnderReplicated } = partition;
    if (leaderNode === undefined || !isUnderReplicated) continue;
    const count = countMissingCopies(partition, voterCount);
    if (count > 0) copiesByLeader.set(leaderNode, (copiesByLeader.get(leaderNode) ?? 0) + count);
  }
  const sizes = Array.from(copiesByLeader, async ([nodeId, count]) => {
    const target = { nodeId, service: REPLICA_SIZE_SERVICE };
    const reply = await calls.call(target, encodeJson({}), { timeoutMs: TIMEOUT_MS });
    return count * (decodeJson(reply) as { bytes: number }).bytes;
  });
  const known = await Promise.all(sizes).catch((): number[] => []);
  return known.reduce((sum, bytes) => sum + bytes, 0) || undefined;
}

/** A voter has its copy even while it is down, and a learner once it has applied a snapshot. */
function countMissingCopies(partition: PartitionReply, voterCount: number): number {
  const { replicas, members, leaderNode, isPlacementFrozen } = partition;
  const voters = members.find(({ nodeId }) => nodeId === leaderNode)?.voters ?? [];
  const complete = members.filter(
    ({ replicaId, applied = 0 }) =>
      replicas.some((replica) => replica.replicaId === replicaId) &&
      (voters.includes(replicaId) || applied > 0),
  );
  return Math.max(replicas.length, isPlacementFrozen ? 0 : voterCount) - complete.length;
}
