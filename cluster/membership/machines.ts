import type { NodeRecord } from "./nodes-document.ts";

/** The fields that determine a node's machine. */
export type NodeMachineInfo = Pick<NodeRecord, "nodeName" | "machine">;

/** Returns the name of a node's machine, which is the name of the machine's first node. */
export function machineOf({ machine, nodeName }: NodeMachineInfo): string {
  return machine ?? nodeName;
}

/**
 * Returns one node of each machine. Nodes on one machine share a power supply and a disk, so they
 * count once.
 */
export function oneNodePerMachine<T extends NodeMachineInfo>(nodes: readonly T[]): readonly T[] {
  return [...new Map(nodes.map((node) => [machineOf(node), node])).values()];
}

/** Returns the machines on which no node is active, so that an operator may soon stop them. */
export function findDrainedMachines(
  nodes: readonly (NodeMachineInfo & Pick<NodeRecord, "workerState" | "storageState">)[],
): ReadonlySet<string> {
  const present = nodes.filter(({ storageState }) => storageState !== "gone");
  const active = present.filter(({ workerState }) => workerState === "active");
  return new Set(present.map(machineOf)).difference(new Set(active.map(machineOf)));
}

/**
 * The plural noun that messages for operators use for the hosts of replicas: "nodes" or "machines".
 */
export type NodesOrMachinesLabel = "nodes" | "machines";

/**
 * Returns the noun that messages for operators use for the hosts of replicas: "machines" if any
 * machine runs several nodes, otherwise "nodes".
 */
export function nodesOrMachinesLabel(nodes: readonly NodeMachineInfo[]): NodesOrMachinesLabel {
  return oneNodePerMachine(nodes).length === nodes.length ? "nodes" : "machines";
}
