/** Counts the bytes between the nodes of a cluster on loopback, of Stet or of Restate. */
import { execFileSync } from "node:child_process";
import type { TestCluster } from "../faults/failover/cluster.ts";

/**
 * The returned function gives the TCP payload in both directions since this call. It misses
 * connections that have closed meanwhile.
 */
export function watchPeerBytes(cluster: TestCluster): () => number {
  const before = readConnections(cluster);
  return () => {
    let total = 0;
    for (const [ends, bytes] of readConnections(cluster)) total += bytes - (before.get(ends) ?? 0);
    return total;
  };
}

/** Asks the kernel about each connection that a node has opened to the node port of another. */
function readConnections({ nodes }: TestCluster): ReadonlyMap<string, number> {
  const filter = nodes.map(({ addresses }) => `dst ${addresses.node}`).join(" or ");
  const flags = ["--tcp", "--info", "--numeric", "--processes", "--oneline", "--no-header"];
  const connections = new Map<string, number>();
  for (const line of execFileSync("ss", [...flags, filter], { encoding: "utf8" }).split("\n")) {
    const [, , , from, to] = line.split(/\s+/);
    const owner = nodes.find(({ process }) => line.includes(`pid=${process.pid},`));
    if (owner === undefined || owner.addresses.node === to) continue;
    const counts = line.matchAll(/\bbytes_(?:acked|received):(\d+)/g);
    const bytes = counts.reduce((sum, [, count]) => sum + Number(count), 0);
    connections.set(`${from} ${to}`, bytes);
  }
  return connections;
}
