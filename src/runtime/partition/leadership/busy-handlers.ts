import { decodeJson, encodeJson } from "#base/json-bytes";
import type { NodeCalls } from "#cluster";
import type { InvocationId } from "#core/model/index";
import type { NodeInvoker } from "#runtime/invoker/index";

const BUSY_SERVICE = "partition.busy-handlers";
/**
 * A node that does not respond within this time is cut off or gone, so waiting longer is useless.
 */
const ANSWER_MS_MAX = 200;

/**
 * Registers the service `partition.busy-handlers`, which lists the invocations of a partition whose
 * handlers are still running for this node. Request and response are JSON.
 */
export function registerBusyHandlers(calls: NodeCalls, invoker: NodeInvoker): void {
  calls.register(BUSY_SERVICE, async (payload) => {
    const { partitionId } = decodeJson(payload) as {
      readonly partitionId: number;
    };
    const ids = invoker.busyHandlers(partitionId);
    return encodeJson({ ids });
  });
}

/**
 * Queries other nodes for the invocations of a partition whose handlers are still running for them.
 */
export async function queryBusyHandlers(
  calls: NodeCalls,
  { nodes, partitionId }: { readonly nodes: readonly number[]; readonly partitionId: number },
): Promise<ReadonlySet<InvocationId>> {
  const request = encodeJson({ partitionId });
  const answers = nodes.map(async (nodeId): Promise<readonly InvocationId[]> => {
    const target = { nodeId, service: BUSY_SERVICE };
    try {
      const answer = await calls.call(target, request, { timeoutMs: ANSWER_MS_MAX });
      return (decodeJson(answer) as { ids: InvocationId[] }).ids;
    } catch {
      return [];
    }
  });
  return new Set((await Promise.all(answers)).flat());
}
