import type { Clock } from "#base/clock";
import { type Cluster, machineOf } from "#cluster";

/**
 * Returns a function that tells for how long the failure detector has not heard a node. When a
 * silent node returns, the times of the others begin anew once, since this node may have been
 * cut off.
 */
export function watchSilence(
  transport: Pick<Cluster["transport"], "isAlive" | "onPeerChange">,
  clock: Clock,
): (nodeId: number) => number {
  const sinceMs = new Map<number, number>();
  /** The time of these nodes has not begun anew yet. A flapping peer must not renew it for ever. */
  const renewable = new Set<number>();
  transport.onPeerChange(({ nodeId, cause }) => {
    if (cause === "silent") {
      sinceMs.set(nodeId, clock.monotonicMs());
      renewable.add(nodeId);
      return;
    }
    renewable.delete(nodeId);
    if (!sinceMs.delete(nodeId) || !transport.isAlive(nodeId)) return;
    for (const other of renewable) sinceMs.set(other, clock.monotonicMs());
    renewable.clear();
  });
  return (nodeId) => {
    if (transport.isAlive(nodeId)) return 0;
    return Math.max(1, clock.monotonicMs() - (sinceMs.get(nodeId) ?? Number.NEGATIVE_INFINITY));
  };
}

/**
 * Returns the function `PartitionPeers.silentMsOf`. The nodes of a machine share its link, and take
 * turns at a thin one. So a silent node is not taken for lost while another of them is heard, nor
 * while this node hears no other machine at all.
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
    const own = machineOf(membership.self);
    const isHeard = (node: (typeof nodes)[number]) => transport.isAlive(node.nodeId);
    if (!nodes.some((node) => machineOf(node) !== own && isHeard(node))) return 1;
    const machine = nodes.filter((node) => node.nodeId === nodeId).map(machineOf)[0];
    const siblings = nodes.filter((node) => machineOf(node) === machine);
    return Math.max(1, Math.min(silentMs, ...siblings.map((node) => silentMsOf(node.nodeId))));
  };
}
