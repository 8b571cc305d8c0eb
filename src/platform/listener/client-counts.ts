import { isIPv6 } from "node:net";
import { withoutMapping } from "./connection-facts.ts";

/** Groups of an IPv6 address that a network has: one client often has all addresses below them. */
const NETWORK_GROUPS = 4;

/** Counts what each client has open. */
export class ClientCounts {
  readonly #max: number;
  readonly #counts = new Map<string, number>();

  constructor(max: number) {
    this.#max = max;
  }

  /** Counts one more, unless there are too many; to be given back with `release`. */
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

/** What limits take for one client: an address, or the network of one that it may choose. */
export function clientOf(remoteAddress: string): string {
  const address = withoutMapping(remoteAddress);
  if (!isIPv6(address)) return address;
  const [head = "", tail] = address.split("::");
  const groups = head === "" ? [] : head.split(":");
  const after = tail === undefined || tail === "" ? [] : tail.split(":");
  const zeros = Array.from({ length: Math.max(0, 8 - groups.length - after.length) }, () => "0");
  return [...groups, ...zeros, ...after].slice(0, NETWORK_GROUPS).join(":");
}
