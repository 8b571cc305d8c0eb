import type { InvocationStatus } from "#core/model/index";
import type { PartitionHost } from "#runtime/partition/partition-host";
import type { FailedCall } from "./trial-counts.ts";

/**
 * Reads from this node's replica whether a call that failed here should still count as stuck here.
 * The invoker cannot tell, since an operator or another leader may have ended or moved the call.
 */
export async function isStillStuck(
  host: Pick<PartitionHost, "processor" | "partitionOf">,
  { invocationId, deploymentId }: FailedCall,
): Promise<boolean> {
  const processor = host.processor(host.partitionOf(invocationId));
  if (processor === undefined) return false;
  const status = await processor.store.readStored((state) => state.invocations.get(invocationId));
  const run = status && unfinishedRunOf(status);
  if (run === undefined || (run.pin?.deploymentId ?? deploymentId) !== deploymentId) return false;
  // A new leader counts the call from its next retry on, and a paused call has none.
  return processor.isLeader || status?.kind === "paused";
}

function unfinishedRunOf(status: InvocationStatus) {
  if (status.kind === "inboxed") return status.resumed;
  return status.kind === "invoked" || status.kind === "paused" ? status : undefined;
}
