import { BlockList, isIP } from "node:net";

/** Tests whether a host name or address, normalized by `normalizeHost`, matches a pattern. */
export type HostPattern = (host: string) => boolean;

/** Converts a host to lower case, and strips IPv6 brackets and a trailing dot. */
export function normalizeHost(host: string): string {
  return host
    .toLowerCase()
    .replace(/^\[(.*)\]$/, "$1")
    .replace(/\.$/, "");
}

/**
 * Reads a name (which includes everything below it), `.domain`, `*.domain`, an address, or a
 * network such as `10.0.0.0/8`; undefined if it is none of these.
 */
export function parseHostPattern(text: string): HostPattern | undefined {
  const [address = "", prefix] = normalizeHost(text).split("/");
  const family = isIP(address);
  if (family === 0) {
    const domain = address.replace(/^\*?\./, "");
    if (prefix !== undefined || !/^[^\s:*]+$/.test(domain)) return undefined;
    return (host) => host === domain || host.endsWith(`.${domain}`);
  }
  const bitsMax = family === 4 ? 32 : 128;
  const bits = prefix === undefined ? bitsMax : /^\d+$/.test(prefix) ? Number(prefix) : -1;
  return bits < 0 || bits > bitsMax ? undefined : networkPattern(address, bits);
}

/** Returns a pattern that matches the addresses of a network. It never matches a host name. */
export function networkPattern(address: string, bits: number): HostPattern {
  const network = new BlockList();
  network.addSubnet(address, bits, isIP(address) === 4 ? "ipv4" : "ipv6");
  return (host) => {
    const family = isIP(host);
    return family !== 0 && network.check(host, family === 4 ? "ipv4" : "ipv6");
  };
}
