import { join } from "node:path";
import { operatingSystem } from "#async/operating-system";
import type { StetConfiguration } from "#platform/config/index";
import { urlOfHostAndPort } from "#platform/listener/port";

/** The index and ports of one of the nodes that a machine runs, each in a separate process. */
export interface WorkerAssignment {
  /**
   * The node's number on its machine, from 1. The first node has the configured name, folder and
   * ports.
   */
  readonly index: number;
  /** The number of nodes that the machine starts. */
  readonly count: number;
  /** The name of the first node, so that a node without `node-name` need not find it again. */
  readonly machine?: string;
  /** The ingress port, which all nodes of the machine share. */
  readonly ingressPort: number;
  /** The port for streams, if configured. The nodes share it too. */
  readonly streamsPort?: number | undefined;
  /** The node port of the first node. */
  readonly nodePort: number;
}

/**
 * Returns the name of a node or of its folder: `name` for the first node, then `name.2` and so on.
 */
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

/** Derives the configuration of one node from the configuration of its machine. */
export function configureWorker(
  configuration: StetConfiguration,
  { index, count, ingressPort, streamsPort = 0, nodePort }: WorkerAssignment,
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
      // The machine's other nodes join through its first node, and wait without a timeout while
      // that node restores or replays. If the first node gives up, the whole machine stops.
      initializationTimeoutMs: Number.POSITIVE_INFINITY,
      seedAddresses: [urlOfHostAndPort(node.listener.host, nodePort), ...node.seedAddresses],
      listener: withoutSocket(portBehind(node.listener, index - 1)),
    },
    ingress: {
      ...shared.ingress,
      // If the OS cannot share a port, the first node receives all calls and forwards them.
      listener: sharesPorts
        ? withoutSocket(shared.ingress.listener)
        : { ...shared.ingress.listener, listenMode: "none" },
    },
    admin: { ...admin, listener: { ...admin.listener, listenMode: "none" } },
    // Only the machine's first node restores from snapshots. The others join its cluster.
    snapshots: { ...snapshots, restore: "off" },
  };
}

function shareOf<T extends number | undefined>(total: T, count: number): T {
  return (total === undefined ? total : Math.max(1, Math.ceil(total / count))) as T;
}

type Listener = StetConfiguration["node"]["listener"];

/**
 * Returns a listener without its Unix socket. Only a machine's first node has Unix sockets, since
 * clients expect them in that node's folder.
 */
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
