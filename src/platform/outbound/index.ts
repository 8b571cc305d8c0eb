/**
 * Outgoing connections to HTTP services other than the cluster's nodes: the choice of proxy, and
 * the trusted certificates.
 *
 * For one request, use `bounded-request.ts`, which is not exported here since it loads `node:http`:
 * const way = { proxies: new ProxyRules(proxySettingsOf(environment)), trustSystem }; const answer
 * = await sendBoundedRequest({ method, url, headers, timeoutMs, answerBytesMax }, way);
 *
 * A client that keeps its connections passes `httpAgentFor(url, way, { keepAlive: true })` instead.
 */
export { type AddressRuleSettings, AddressRules } from "./address-rules.ts";
export { parseHostPattern } from "./host-pattern.ts";
export { proxyAgentOptions } from "./proxy-agent.ts";
export {
  grpcProxyRules,
  type OutboundTarget,
  ProxyRules,
  type ProxySettings,
  parseProxyUrl,
  proxySettingsOf,
} from "./proxy-rules.ts";
export { trustSystemCertificates } from "./trusted-certificates.ts";
