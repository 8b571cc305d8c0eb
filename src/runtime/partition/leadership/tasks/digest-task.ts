import { formatAllows } from "#core/records/formats";
import { DigestCheck } from "../digest-check.ts";
import type { LeaderTaskContext } from "../leader-task.ts";

/** Creates the leader task that periodically compares the digests of the partition's replicas. */
export function digestTask(context: LeaderTaskContext): DigestCheck {
  const { partitionId, store, services, onError } = context;
  return new DigestCheck({
    clock: services.clock,
    scheduler: services.scheduler,
    random: services.random,
    nodeId: services.nodeId,
    intervalMs: services.digestIntervalMs,
    onError,
    sliceBytes: () =>
      formatAllows(services.format(), "digest-slices") ? services.digestSliceBytes : undefined,
    storedSlice: () => store.digestSlice,
    appliedIndex: () => store.appliedIndex,
    nodes: () => services.replicaNodes(partitionId),
    propose: (slice, onApplied) => context.propose({ kind: "check-digest", slice }, onApplied),
    digestOf: (node, index) => services.digestOf(node, { partitionId, index }),
    onVerdict: (verdict, index) => services.onDigestVerdict(partitionId, verdict, index),
  });
}
