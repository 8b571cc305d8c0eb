/** Limits connections so that the node keeps enough file descriptors for itself. */
import type { Socket } from "node:net";
import { PORTS, type PortName } from "./ports.ts";

/** File descriptors reserved for the log, the store, and those that a process starts with. */
const OWN_FILES = 80;
const SHORT_SHARE = 0.95;
const CONNECTIONS_PER_SOCKET = 64;

/**
 * Returns the limit of open connections on one address of a port.
 *
 * The process's file descriptors are divided up, so that clients cannot take those that the log
 * needs: the node stops if the log cannot open its next file. The remainder is for deployments,
 * other nodes, and the store as it grows.
 * @param openFilesMax limit of the process; undefined if it is not known
 */
export function connectionsMaxOf(port: PortName, openFilesMax: number | undefined): number {
  const { filesShare, connectionsMin, connectionsMax } = PORTS[port];
  const shared = Math.max(0, (openFilesMax ?? Number.POSITIVE_INFINITY) - OWN_FILES);
  const wanted = Math.max(connectionsMin, Math.floor(shared * filesShare));
  return Math.min(connectionsMax, wanted);
}

/** Returns the number of listening sockets on one TCP address: fewer for few connections. */
export function listeningSocketsOf(port: PortName, connectionsMax: number): number {
  return Math.min(PORTS[port].socketsMax, Math.ceil(connectionsMax / CONNECTIONS_PER_SOCKET));
}

/**
 * True if the process has nearly reached its open-file limit. The OS gives a new connection the
 * lowest free descriptor, so that number shows how many are in use.
 */
export function isNearOpenFileLimit(socket: Socket, openFilesMax: number | undefined): boolean {
  const { _handle: handle } = socket as { readonly _handle?: { readonly fd?: number } };
  return (handle?.fd ?? 0) > (openFilesMax ?? Number.POSITIVE_INFINITY) * SHORT_SHARE;
}
