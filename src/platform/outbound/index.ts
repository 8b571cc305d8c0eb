/**
 * How this process reaches HTTP services that are not its own nodes: through which proxy, and whose
 * certificates count. It opens no connections; clients keep their own.
 *
 * For a client of `node:http` or `node:https` that talks to one address:
 *
 *     const rules = new ProxyRules(proxySettingsOf(environment));
 *     const proxy = rules.proxyFor({ secure, host, port });
 *     if (secure) trustSystemCertificates(environment);
 *     const agent = new https.Agent({ keepAlive: true, ...proxyAgentOptions(proxy) });
 *
 * The caller leaves out `ca` in its requests: the common trust anchors are for those without.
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
