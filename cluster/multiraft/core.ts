import { RawNode } from "#raft";
import type { GroupLog } from "../log-store/group-log.ts";
import type { ReplicaHost } from "./replica-host.ts";

/** Creates a replica's Raft core from its log, starting after the applied index. */
export function createRaftCore(
  host: Pick<ReplicaHost, "limits" | "random">,
  log: GroupLog,
  replica: { readonly replicaId: number; readonly applied: number },
): RawNode {
  const { limits, random } = host;
  const { replicaId, applied } = replica;
  log.startFrom(applied);
  return new RawNode({
    id: replicaId,
    storage: log,
    random,
    electionTicks: limits.electionTicks,
    heartbeatTicks: limits.heartbeatTicks,
    applied,
    asyncStorageWrites: true,
    appendBytesMax: limits.messageBytesMax,
    applyingBytesMax: limits.applyingBytesMax,
    inflightBytesMax: limits.inflightBytesMax,
    disableProposalForwarding: true,
    refusalsTellCommit: true,
    probesOnce: true,
    busyProposals: limits.busyProposals,
    stepDownOnRemoval: true,
  });
}
