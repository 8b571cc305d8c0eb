/** How many connections fit beside what the node needs files for itself. */
import type { Socket } from "node:net";
import { PORTS, type PortName } from "./ports.ts";

/** Log, store, and what a process has from its start. */
const OWN_FILES = 80;
const SHORT_SHARE = 0.95;

/**
 * Connections that may be open at once on one address of a port.
 *
 * The open files of the process are divided, so that clients cannot take what the log needs: a log
 * that cannot open its next file ends the node. What the ports leave is for deployments, other
 * nodes, and the store as it grows.
 *
 * @param openFilesMax limit of the process; undefined if it is not known
 */
export function connectionsMaxOf(port: PortName, openFilesMax: number | undefined): number {
  const { filesShare, connectionsMin, connectionsMax } = PORTS[port];
  const shared = Math.max(0, (openFilesMax ?? Number.POSITIVE_INFINITY) - OWN_FILES);
  const wanted = Math.max(connectionsMin, Math.floor(shared * filesShare));
  return Math.min(connectionsMax, wanted);
}

/**
 * True if nearly all files are open that the process may open. The system gives a new connection
 * the lowest number that is free, so that its number tells.
 */
export function areFilesShort(socket: Socket, openFilesMax: number | undefined): boolean {
  const { _handle: handle } = socket as { readonly _handle?: { readonly fd?: number } };
  return (handle?.fd ?? 0) > (openFilesMax ?? Number.POSITIVE_INFINITY) * SHORT_SHARE;
}
