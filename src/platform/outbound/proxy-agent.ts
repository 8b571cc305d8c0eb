import type { AgentOptions } from "node:http";

/**
 * Returns options that make a `node:http` or `node:https` agent use a proxy: with `CONNECT` for
 * https, with absolute URLs for http, and with the credentials in the proxy's URL.
 * @param proxy the result of `ProxyRules.proxyFor` for the agent's only target
 */
export function proxyAgentOptions(proxy: URL | undefined): Pick<AgentOptions, "proxyEnv"> {
  if (proxy === undefined) return {};
  // `proxyFor` has already applied the exemptions, so the agent gets no `NO_PROXY` list.
  return { proxyEnv: { HTTP_PROXY: proxy.href, HTTPS_PROXY: proxy.href } };
}
