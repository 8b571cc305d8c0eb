import { AddressRules, ProxyRules, trustSystemCertificates } from "#platform/outbound/index";
import type { StetConfiguration } from "./index.ts";

/** The network rules for reaching deployments, for both invocations and discovery. */
export interface OutboundOptions {
  readonly addresses: AddressRules;
  readonly proxies: ProxyRules;
  readonly trustSystem: () => void;
}

/**
 * Builds the address rules, proxy rules and certificate trust for outgoing connections.
 * @param environment used to locate the system's trusted certificates
 */
export function outboundOptions(
  { invoker }: Pick<StetConfiguration, "invoker">,
  environment: Readonly<Record<string, string | undefined>>,
): OutboundOptions {
  const { httpProxy, httpsProxy, noProxy } = invoker;
  const { allowedAddresses: allowed, forbiddenAddresses: forbidden } = invoker;
  return {
    addresses: new AddressRules({ allowed, forbidden }),
    proxies: new ProxyRules({
      http: httpProxy?.reveal(),
      https: httpsProxy?.reveal(),
      exempt: noProxy,
    }),
    trustSystem: () => trustSystemCertificates(environment),
  };
}
