import { isIPv6 } from "node:net";
import { unmapIpv4 } from "./connection-info.ts";

/**
 * The number of 16-bit groups in an IPv6 network prefix (/64). One client often owns all addresses
 * in such a network.
 */
const NETWORK_GROUPS = 4;

/** Counts the open connections of each client, up to a limit. */
export class ClientConnectionCounts {
  readonly #max: number;
  readonly #counts = new Map<string, number>();

  constructor(max: number) {
    this.#max = max;
  }

  /**
   * Increments a client's count, or returns false at the limit. Call `release` after a successful
   * call.
   */
  take(client: string): boolean {
    const count = this.#counts.get(client) ?? 0;
    if (count >= this.#max) return false;
    this.#counts.set(client, count + 1);
    return true;
  }

  release(client: string): void {
    const count = this.#counts.get(client) ?? 0;
    if (count > 1) this.#counts.set(client, count - 1);
    else this.#counts.delete(client);
  }
}

/** Returns the key by which limits identify a client: its IPv4 address, or its IPv6 /64 network. */
export function clientKeyOf(remoteAddress: string): string {
  const address = unmapIpv4(remoteAddress);
  if (!isIPv6(address)) return address;
  const [head = "", tail] = address.split("::");
  const groups = head === "" ? [] : head.split(":");
  const after = tail === undefined || tail === "" ? [] : tail.split(":");
  const zeros = Array.from({ length: Math.max(0, 8 - groups.length - after.length) }, () => "0");
  return [...groups, ...zeros, ...after].slice(0, NETWORK_GROUPS).join(":");
}
