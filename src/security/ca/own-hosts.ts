import { hostname, networkInterfaces } from "node:os";
import type { StetConfiguration } from "#platform/config/index";

/** Names and addresses under which clients may reach this node. */
export function certificateHostsOf({ node, ingress, admin }: StetConfiguration): readonly string[] {
  const advertised = [node, ingress, admin].flatMap(({ listener }) => {
    const { advertisedAddress = "", advertisedHost = "" } = listener;
    const url = URL.canParse(advertisedAddress) ? new URL(advertisedAddress).hostname : "";
    return [url.replace(/^\[|\]$/g, ""), advertisedHost];
  });
  const addresses = Object.values(networkInterfaces())
    .flatMap((list) => list ?? [])
    // Link-local addresses are valid only on their own link.
    .filter(({ address }) => !address.startsWith("fe80:"))
    .map(({ address }) => address);
  const names = [node.nodeName, hostname(), "localhost", ...advertised, ...addresses];
  return [...new Set(names)].filter((name) => name !== "").slice(0, HOSTS_MAX);
}

/**
 * Most host names and addresses that a node requests for its certificate. A machine with containers
 * may have hundreds of addresses.
 */
const HOSTS_MAX = 40;
