import { DigestCheck } from "../digest-check.ts";
import type { LeaderTaskContext } from "../leader-task.ts";

/** Creates the leader task that periodically compares the digests of the partition's replicas. */
export function digestTask(context: LeaderTaskContext): DigestCheck {
  const { partitionId, store, services, onError } = context;
  return new DigestCheck({
    scheduler: services.scheduler,
    random: services.random,
    nodeId: services.nodeId,
    intervalMs: services.digestIntervalMs,
    onError,
    busyShare: () => services.busyShare(),
    appliedIndex: () => store.appliedIndex,
    nodes: () => services.replicaNodes(partitionId),
    propose: (onApplied) => context.propose({ kind: "check-digest" }, onApplied),
    digestOf: (node, index) => services.digestOf(node, { partitionId, index }),
    onVerdict: (verdict, index) => services.onDigestVerdict(partitionId, verdict, index),
  });
}
