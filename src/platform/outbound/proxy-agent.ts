import type { AgentOptions } from "node:http";

/**
 * Options that make an agent of `node:http` or `node:https` go through a proxy: `CONNECT` for
 * https, whole URLs for http, credentials of the proxy's URL included.
 *
 * @param proxy what `ProxyRules.proxyFor` said about the one target of this agent
 */
export function proxyAgentOptions(proxy: URL | undefined): Pick<AgentOptions, "proxyEnv"> {
  if (proxy === undefined) return {};
  // Which targets are exempt is decided already, so the agent gets no list of its own.
  return { proxyEnv: { HTTP_PROXY: proxy.href, HTTPS_PROXY: proxy.href } };
}
