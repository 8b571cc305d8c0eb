import type { Socket } from "node:net";
import { isLoopback } from "#base/loopback";
import type { PortName } from "./ports.ts";

/** Protocol-independent information about a connection. Requests carry it to their handlers. */
export interface ConnectionInfo {
  /** The name of the port that accepted the connection. */
  readonly port: PortName;
  /** The local port number. Undefined on a Unix socket. */
  readonly localPort: number | undefined;
  /** IP address of the other end; undefined on a Unix socket. */
  readonly remoteAddress: string | undefined;
  /** The client uses TLS. */
  readonly isEncrypted?: boolean;
  /** The certificate that the client has presented, if the port requests certificates. */
  readonly certificate?: ClientCertificate | undefined;
}

export interface ClientCertificate {
  readonly names: readonly string[];
  readonly expiresAtMs: number;
}

/** The prefix of IPv4 addresses on a dual-stack socket. */
const MAPPED_IPV4 = "::ffff:";

/**
 * Reads a connection's information. Call it on accept, since a closed socket no longer has its
 * address.
 */
export function readConnectionInfo(
  { remoteAddress }: Socket,
  address: Pick<ConnectionInfo, "port" | "localPort">,
): ConnectionInfo {
  return { ...address, remoteAddress: remoteAddress && unmapIpv4(remoteAddress) };
}

/** Strips the `::ffff:` prefix from an IPv4-mapped address. */
export function unmapIpv4(address: string): string {
  const isMapped = address.startsWith(MAPPED_IPV4) && address.includes(".");
  return isMapped ? address.slice(MAPPED_IPV4.length) : address;
}

/** Whether the client has connected over a Unix socket or from a loopback address. */
export function isLocalClient({ localPort, remoteAddress = "" }: ConnectionInfo): boolean {
  return localPort === undefined || isLoopback(remoteAddress);
}
