import type { Socket } from "node:net";
import { isLoopback } from "#base/loopback";
import type { PortName } from "./ports.ts";

/**
 * What is known of a connection, whatever is said on it. Requests carry it to their handlers.
 */
export interface ConnectionFacts {
  /** The port of this node that it came to. */
  readonly port: PortName;
  /** Number of that port; undefined on a Unix socket. */
  readonly localPort: number | undefined;
  /** IP address of the other end; undefined on a Unix socket. */
  readonly remoteAddress: string | undefined;
  /** The client uses TLS. */
  readonly isEncrypted?: boolean;
  /** The certificate that a person or program has shown, if the port asks for one. */
  readonly certificate?: ClientCertificate | undefined;
}

export interface ClientCertificate {
  readonly names: readonly string[];
  readonly expiresAtMs: number;
}

/** What a port that takes IPv6 and IPv4 puts before addresses of the latter. */
const MAPPED_IPV4 = "::ffff:";

/** Reads the facts of a connection as it arrives: a socket that was closed has forgotten them. */
export function readFacts(
  { remoteAddress }: Socket,
  address: Pick<ConnectionFacts, "port" | "localPort">,
): ConnectionFacts {
  return { ...address, remoteAddress: remoteAddress && withoutMapping(remoteAddress) };
}

/** The address of a client as it would write it. */
export function withoutMapping(address: string): string {
  const isMapped = address.startsWith(MAPPED_IPV4) && address.includes(".");
  return isMapped ? address.slice(MAPPED_IPV4.length) : address;
}

/** True for a client on the machine of this node. */
export function isFromHere({ localPort, remoteAddress = "" }: ConnectionFacts): boolean {
  return localPort === undefined || isLoopback(remoteAddress);
}
