import { join } from "node:path";
import { operatingSystem } from "#async/operating-system";
import type { StetConfiguration } from "#platform/config/index";
import { urlOf } from "#platform/listener/port";

/** One of the nodes that a machine runs, each in a process of its own. */
export interface WorkerPlace {
  /** From 1 on; the first one has the name, the folder and the ports that are configured. */
  readonly index: number;
  /** How many there are to be. */
  readonly count: number;
  /** The port that all of them share. */
  readonly ingressPort: number;
  /** They share the port of streams too, if there is one. */
  readonly streamsPort?: number | undefined;
  /** The node port of the first one. */
  readonly nodePort: number;
}

/** The names of a machine's nodes, and of their folders, are that of the first with a number. */
export function workerNameOf(name: string, index: number): string {
  return index === 1 ? name : `${name}.${index}`;
}

/** Folder with the data of one of a machine's nodes. */
export function workerFolderOf(
  { baseFolder, folderName }: StetConfiguration["node"],
  index: number,
): string {
  return join(baseFolder, workerNameOf(folderName, index));
}

/** The configuration of one node of several, from that of the machine. */
export function configureWorker(
  configuration: StetConfiguration,
  { index, count, ingressPort, streamsPort = 0, nodePort }: WorkerPlace,
): StetConfiguration {
  const { node, ingress, admin, invoker, snapshots, streams } = configuration;
  const { sharesPorts } = operatingSystem;
  const shared = {
    ...configuration,
    node: { ...node, machine: node.nodeName },
    ingress: {
      ...ingress,
      listener: { ...ingress.listener, port: ingressPort, isShared: sharesPorts },
      concurrentRequestsMax: shareOf(ingress.concurrentRequestsMax, sharesPorts ? count : 1),
    },
    streams: {
      ...streams,
      listener:
        streams.listener !== undefined && (sharesPorts || index === 1)
          ? { ...streams.listener, port: streamsPort, isShared: sharesPorts }
          : undefined,
    },
    invoker: {
      ...invoker,
      concurrentAttemptsMax: shareOf(invoker.concurrentAttemptsMax, count),
      memoryBytesMax: shareOf(invoker.memoryBytesMax, count),
    },
  };
  if (index === 1) {
    const listener = { ...node.listener, port: nodePort };
    return { ...shared, node: { ...shared.node, listener } };
  }
  return {
    ...shared,
    node: {
      ...shared.node,
      nodeName: workerNameOf(node.nodeName, index),
      folderName: workerNameOf(node.folderName, index),
      forceNodeId: undefined,
      autoProvision: false,
      // They look for the cluster at the first one, however long it restores or replays. If that
      // one gives up, the machine ends.
      initializationTimeoutMs: Number.POSITIVE_INFINITY,
      seedAddresses: [urlOf(node.listener.host, nodePort), ...node.seedAddresses],
      listener: withoutSocket(portBehind(node.listener, index - 1)),
    },
    ingress: {
      ...shared.ingress,
      // Where a port cannot be shared, the first node takes all calls and passes them on.
      listener: sharesPorts
        ? withoutSocket(shared.ingress.listener)
        : { ...shared.ingress.listener, listenMode: "none" },
    },
    admin: { ...admin, listener: { ...admin.listener, listenMode: "none" } },
    // They join the cluster of the first one, restored or not.
    snapshots: { ...snapshots, restore: "off" },
  };
}

function shareOf<T extends number | undefined>(total: T, count: number): T {
  return (total === undefined ? total : Math.max(1, Math.ceil(total / count))) as T;
}

type Listener = StetConfiguration["node"]["listener"];

/** Sockets are in the folder of the first node, where clients look for them. */
function withoutSocket(listener: Listener): Listener {
  return { ...listener, listenMode: "tcp" };
}

function portBehind(listener: Listener, distance: number): Listener {
  const { port, advertisedAddress } = listener;
  return {
    ...listener,
    port: port === 0 ? 0 : port + distance,
    advertisedAddress: advertisedAddress && addressBehind(advertisedAddress, distance),
  };
}

function addressBehind(address: string, distance: number): string {
  const url = new URL(address);
  url.port = `${Number(url.port || (url.protocol === "https:" ? 443 : 80)) + distance}`;
  return url.href;
}
