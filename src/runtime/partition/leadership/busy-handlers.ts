/** The service with which a new leader asks a node what it still runs. It speaks JSON. */
import { ClusterError } from "#base/cluster-error";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { NodeCalls } from "#cluster";
import type { DeploymentId, InvocationId } from "#core/model/index";
import type { HeldLock, NodeInvoker } from "#runtime/invoker/index";

const BUSY_SERVICE = "partition.busy-handlers";
/** A call to a node that is found to be down fails earlier. */
const ANSWER_MS_MAX = 1_000;

export interface BusyHandlers {
  /** The invocations whose handlers still run, but whose attempts end within seconds. */
  readonly ids: readonly InvocationId[];
  /** The invocations whose attempts the node lets finish. */
  readonly carried: readonly InvocationId[];
  /** Those of them that may have a step which the log lacks. Nodes before 0.7.0 name none. */
  readonly withSteps?: readonly InvocationId[] | undefined;
  /** The deployment of each carried attempt. Nodes before version 0.7.0 name none. */
  readonly deployments?: Readonly<Record<InvocationId, DeploymentId | undefined>> | undefined;
  /** The keys that the handlers of both kinds have locked. */
  readonly locks: readonly HeldLock[];
  /** True if the node does not know yet that it no longer leads. */
  readonly isLeading: boolean;
}

interface Replica {
  readonly isLeader: boolean;
  readonly carried: { ids(): InvocationId[]; idsWithSteps(): InvocationId[] };
}

/** Registers the service, and returns the function that asks a node, which may be this one. */
export function serveBusyHandlers(
  { nodeId, calls }: { readonly nodeId: number; readonly calls: NodeCalls },
  invoker: NodeInvoker,
  replicaOf: (partitionId: number) => Replica | undefined,
): (node: number, partitionId: number) => Promise<BusyHandlers | undefined> {
  const carriedOf = (partitionId: number) => replicaOf(partitionId)?.carried.ids() ?? [];
  calls.register(BUSY_SERVICE, async (payload) => {
    const { partitionId } = decodeJson(payload) as { readonly partitionId: number };
    const ids = invoker.busyHandlers(partitionId);
    const isLeading = replicaOf(partitionId)?.isLeader === true;
    const [carried, locks] = [carriedOf(partitionId), invoker.carried.locksOf(partitionId)];
    const deployments = Object.fromEntries(
      carried.map((id) => [id, invoker.status(id)?.lastAttemptDeploymentId]),
    );
    const withSteps = replicaOf(partitionId)?.carried.idsWithSteps();
    const answer: BusyHandlers = { ids, carried, withSteps, deployments, locks, isLeading };
    return encodeJson(answer);
  });
  return async (node, partitionId) =>
    node === nodeId
      ? { ids: [], carried: carriedOf(partitionId), locks: [], isLeading: false }
      : await queryBusyHandlers(calls, node, partitionId);
}

/** Resolves with undefined if the node does not answer. */
async function queryBusyHandlers(
  calls: NodeCalls,
  nodeId: number,
  partitionId: number,
): Promise<BusyHandlers | undefined> {
  const target = { nodeId, service: BUSY_SERVICE };
  const request = encodeJson({ partitionId });
  try {
    const answer = await calls.call(target, request, { timeoutMs: ANSWER_MS_MAX });
    // Nodes before version 0.6.0 send only `ids`, and carry nothing.
    const said = decodeJson(answer) as BusyHandlers;
    const { ids, carried = [], withSteps, deployments, locks = [], isLeading = false } = said;
    return { ids, carried, withSteps, deployments, locks, isLeading };
  } catch (error) {
    // A node that is still starting has no attempts.
    const isStarting = error instanceof ClusterError && error.code === "SERVICE_UNKNOWN";
    return isStarting ? { ids: [], carried: [], locks: [], isLeading: false } : undefined;
  }
}
