import {
  type LinkStatusRequest,
  SIGNED_LINK_QUERY,
} from "#runtime/partition/inspection/link-query";
import type { StreamService } from "#runtime/streams/stream-service";
import type { NodeParts } from "../feature.ts";

/**
 * Sets up signed links to invocations. Gives the ingress and the admin API the signing keys, and
 * the ingress a way to query a link's invocation.
 */
export function openSignedLinks(
  parts: NodeParts & { readonly streams: { service: StreamService } },
) {
  const { host, signingKeys: keys, streams } = parts;
  return {
    forIngress: {
      keys,
      inspect: (request: LinkStatusRequest) =>
        host.ask(SIGNED_LINK_QUERY, {
          partitionId: host.partitionOf(request.invocationId),
          ...request,
        }),
    },
    routeServices: { signing: { keys, streams: streams.service } },
  };
}
