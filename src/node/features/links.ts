import { sleep } from "#async/sleep";
import { LINK_QUERY, type LinkRequest } from "#runtime/partition/inspection/link-query";
import type { StreamService } from "#runtime/streams/stream-service";
import type { NodeParts } from "../feature.ts";

/**
 * Provides the ports with the keys to sign tokens and links, and with the queries to serve links.
 */
export function openLinks(parts: NodeParts & { readonly streams: { service: StreamService } }) {
  const { host, signingKeys: keys, streams, world } = parts;
  return {
    forIngress: {
      keys,
      inspect: (request: LinkRequest) =>
        host.ask(LINK_QUERY, { partitionId: host.partitionOf(request.invocationId), ...request }),
      pause: (durationMs: number) => sleep(world.scheduler, durationMs),
    },
    routeServices: { signing: { keys, streams: streams.service } },
  };
}
