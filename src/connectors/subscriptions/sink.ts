/** Parses and checks a subscription's sink, which names the handlers that it calls. */
import { ServerError } from "#core/errors/index";
import type { ServiceType } from "#core/model/index";
import type { SchemaView } from "#runtime/schema/index";
import { describeMissingScope, lacksScope } from "#runtime/schema/scope-rule";

/** The wildcard for a service or handler name. */
export const SINK_WILDCARD = "*";

export interface SubscriptionTarget {
  readonly service: string;
  readonly handler: string;
}

const SINK = /^service:\/\/([^/?#]+)\/([^/?#]+)$/;

export function invalidSubscriptionError(reason: string): ServerError {
  return new ServerError("SUBSCRIPTION_INVALID", `invalid subscription: ${reason}`);
}

/** @throws ServerError `SUBSCRIPTION_INVALID` */
export function parseSink(uri: string): SubscriptionTarget {
  const [, service, handler] = SINK.exec(uri) ?? [];
  if (service === undefined || handler === undefined) {
    throw invalidSubscriptionError(
      `the sink '${uri}' must have the form service://<service>/<handler>`,
    );
  }
  return { service, handler };
}

/**
 * Returns the type of the service that a sink calls, or undefined if records name their own
 * handler.
 *
 * @throws ServerError `SUBSCRIPTION_INVALID` if the sink is not registered
 */
export function serviceTypeOfSink(
  uri: string,
  schema: SchemaView,
  namesTargets: boolean,
): ServiceType | undefined {
  const { service, handler } = parseSink(uri);
  const isOpen = namesTargets && handler === SINK_WILDCARD;
  if (isOpen && (service === SINK_WILDCARD || schema.serviceType(service) !== undefined))
    return undefined;
  const found = schema.resolveHandler(service, handler);
  // A service that requires a scope can be the sink only if the source's records name their own
  // target, since no other records carry a scope.
  if (found !== undefined && !namesTargets && lacksScope(schema, { service, scope: undefined })) {
    throw invalidSubscriptionError(
      `${describeMissingScope(service)}, and the records of this source have none. ` +
        "Let them call a service that passes each one on to its scope",
    );
  }
  if (found !== undefined) return found.serviceType;
  throw invalidSubscriptionError(
    `cannot find the service and handler of the sink '${uri}'. Register its deployment first`,
  );
}
