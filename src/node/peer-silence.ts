import type { Clock } from "#base/clock";
import { type Cluster, machineOf } from "#cluster";

/** Returns a function that tells for how long the failure detector has not heard a node. */
export function watchSilence(
  transport: Pick<Cluster["transport"], "isAlive" | "onPeerChange">,
  clock: Clock,
): (nodeId: number) => number {
  const sinceMs = new Map<number, number>();
  transport.onPeerChange(({ nodeId, cause }) => {
    if (cause === "silent") sinceMs.set(nodeId, clock.monotonicMs());
    else sinceMs.delete(nodeId);
  });
  return (nodeId) => {
    if (transport.isAlive(nodeId)) return 0;
    return Math.max(1, clock.monotonicMs() - (sinceMs.get(nodeId) ?? Number.NEGATIVE_INFINITY));
  };
}

/**
 * Returns the function `PartitionPeers.silentMsOf`. The nodes of a machine share its link, and take
 * turns at a thin one. So a silent node is not taken for lost while another of them is heard.
 */
export function watchMachineSilence(
  { transport, membership }: Pick<Cluster, "transport" | "membership">,
  clock: Clock,
): (nodeId: number) => number {
  const silentMsOf = watchSilence(transport, clock);
  return (nodeId) => {
    const silentMs = silentMsOf(nodeId);
    if (silentMs === 0 || silentMs === Number.POSITIVE_INFINITY) return silentMs;
    const nodes = membership.nodes();
    const machine = nodes.filter((node) => node.nodeId === nodeId).map(machineOf)[0];
    const siblings = nodes.filter((node) => machineOf(node) === machine);
    return Math.max(1, Math.min(silentMs, ...siblings.map((node) => silentMsOf(node.nodeId))));
  };
}
