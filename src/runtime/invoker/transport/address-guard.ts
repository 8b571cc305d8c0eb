/** Refuses connections to addresses that the configuration forbids. */

import { type LookupAddress, lookup } from "node:dns";
import { isIP, type LookupFunction } from "node:net";

import type { AddressRules } from "#platform/outbound/index";
import { DeferredStream } from "./deferred-stream.ts";
import type { DeploymentTarget } from "./deployment-target.ts";
import { type Transport, TransportError } from "./transport.ts";
import type { TransportOptions } from "./transport-options.ts";

/** The refusal of a target whose name need not be looked up here, or cannot be. */
export function refusalOf(
  target: DeploymentTarget,
  { addresses, proxies }: Pick<TransportOptions, "addresses" | "proxies">,
): TransportError | undefined {
  const isLookedUp = isIP(target.host) === 0 && proxies.proxyFor(target) === undefined;
  return isLookedUp || addresses.permits(target.host) ? undefined : forbidden(target.host);
}

/** For `connect`: looks up names for each connection, since they can change what they mean. */
export function guardedLookup(addresses: AddressRules): { readonly lookup?: LookupFunction } {
  if (!addresses.areStrict) return {};
  return {
    lookup(hostname, options, callback) {
      lookup(hostname, { ...options, all: true }, (error, found) => {
        const usable = (found ?? []).filter(({ address }) => addresses.permits(hostname, address));
        const [first] = usable;
        if (error !== null) callback(error, []);
        else if (first === undefined) callback(forbidden(hostname, found), []);
        else if (options.all === true) callback(null, usable);
        else callback(null, first.address, first.family);
      });
    },
  };
}

function forbidden(host: string, found: readonly LookupAddress[] = []): TransportError {
  const meaning = found.length === 0 ? "" : ` (${found.map(({ address }) => address).join(", ")})`;
  const message = `The configuration of this node allows no deployments at ${host}${meaning}`;
  return new TransportError("ADDRESS_FORBIDDEN", message);
}

/** A deployment that may not be called: every request fails with the reason. */
export function refusingTransport(reason: TransportError): Transport {
  const nothing = { connections: 0, connecting: 0, streamsActive: 0, streamsQueued: 0 };
  return {
    open(request, handlers) {
      const stream = new DeferredStream({ request, handlers, bytesMax: Infinity });
      process.nextTick(() => stream.fail(reason));
      return stream;
    },
    close: () => Promise.resolve(),
    stats: () => ({ ...nothing, connectionsOpenedTotal: 0 }),
  };
}
