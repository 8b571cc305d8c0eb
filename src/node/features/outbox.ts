/**
 * Returns the kinds of subscription sources for outbox tables. The PostgreSQL client loads on first
 * use.
 */
import { isIP } from "node:net";
import { outboundOptions } from "#platform/config/outbound-options";
import { checkedDnsLookupOption } from "#runtime/invoker/index";
import type { NodeOptions } from "../options.ts";
import type { SourceKinds } from "./subscriptions.ts";

export function outboxSourceKinds({
  configuration,
  environment = {},
  world,
}: NodeOptions): SourceKinds {
  const postgres = async () => {
    const { createOutboxSourceKind } = await import("#connectors/postgres-outbox/outbox-kind");
    const { addresses, trustSystem } = outboundOptions(configuration, environment);
    const guard = (host: string) => {
      if (isIP(host) === 0 || addresses.permits(host)) return checkedDnsLookupOption(addresses);
      throw new Error(`the configuration of this node allows no connections to ${host}`);
    };
    return createOutboxSourceKind({
      network: { guard, trustSystem },
      clock: world.clock,
      scheduler: world.scheduler,
      rowBytesMax: configuration.ingress.requestBytesMax,
    });
  };
  return { postgres, postgresql: postgres, "jdbc:postgresql": postgres };
}
