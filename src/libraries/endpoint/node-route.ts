/** Resolves the URLs of nodes to the routes by which their ingress is reached. */
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { isLoopback } from "#base/loopback";
import type { ProxyRules } from "#platform/outbound/index";

/** A route to a node, or to a load balancer in front of several nodes. */
export interface NodeRoute {
  /** The address and port to connect to. */
  readonly target: string;
  /** The host name that the certificate must match, or undefined without TLS. */
  readonly tlsHost: string | undefined;
  /** The HTTP proxy to connect through. */
  readonly proxy: URL | undefined;
  /** The route's unique name in messages to the user. */
  readonly label: string;
  /** Whether the address is a loopback address. */
  readonly isLocal: boolean;
}

/**
 * Resolves a URL to its current routes. If the lookup fails, calls `onProblem` and returns none.
 * Behind a proxy the name is not resolved, since often only the proxy can look it up.
 *
 * @param url such as http://node-1:8080
 */
export async function resolveRoutes(
  url: string,
  proxies: ProxyRules,
  onProblem: (node: string, problem: string) => void,
): Promise<readonly NodeRoute[]> {
  const { protocol, hostname, host, port } = new URL(url);
  const isSecure = protocol === "https:";
  const name = hostname.replace(/^\[|\]$/g, "");
  const number = port || (isSecure ? "443" : "80");
  const named = routeToAdvertised(url, proxies);
  if (named?.proxy !== undefined) return [named];
  let addresses: readonly string[];
  try {
    addresses = isIP(name) > 0 ? [name] : await lookUp(name);
  } catch (error) {
    const { code = String(error) } = error as NodeJS.ErrnoException;
    onProblem(isSecure ? `https://${host}` : host, `the name cannot be looked up (${code})`);
    return [];
  }
  return addresses.map((address) => {
    const target = `${isIP(address) === 6 ? `[${address}]` : address}:${number}`;
    const suffix = isIP(name) > 0 ? "" : ` (${address})`;
    return {
      target,
      tlsHost: isSecure ? name : undefined,
      proxy: undefined,
      label: isSecure ? `https://${host}${suffix}` : target,
      isLocal: isLoopback(address),
    };
  });
}

/**
 * Resolves a host name. Prefers IPv4 addresses, because the IPv6 addresses of a name lead to the
 * same nodes.
 */
async function lookUp(name: string): Promise<readonly string[]> {
  const all = await lookup(name, { all: true });
  const first = all.filter(({ family }) => family === 4);
  return (first.length > 0 ? first : all).map(({ address }) => address);
}

/**
 * Returns the route to an address that a node advertises, or undefined if it is not an HTTP(S) URL.
 */
export function routeToAdvertised(url: string, proxies: ProxyRules): NodeRoute | undefined {
  if (!URL.canParse(url)) return undefined;
  const { protocol, hostname, host, port } = new URL(url);
  const isSecure = protocol === "https:";
  if (!isSecure && protocol !== "http:") return undefined;
  const name = hostname.replace(/^\[|\]$/g, "");
  const number = port || (isSecure ? "443" : "80");
  const proxy = proxies.proxyFor({ secure: isSecure, host: name, port: Number(number) });
  return {
    target: `${hostname}:${number}`,
    tlsHost: isSecure ? name : undefined,
    // The gRPC library cannot speak TLS to a proxy, so the link bypasses an HTTPS proxy.
    proxy: proxy?.protocol === "http:" ? proxy : undefined,
    label: isSecure ? `https://${host}` : host,
    isLocal: isLoopback(name),
  };
}
