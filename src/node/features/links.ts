import { LINK, type LinkSubject } from "#runtime/partition/inspection/link-question";
import type { StreamService } from "#runtime/streams/stream-service";
import type { NodeParts } from "../feature.ts";

/** Gives the ports what they need to sign tokens and links, and to answer links. */
export function openLinks(parts: NodeParts & { readonly streams: { service: StreamService } }) {
  const { host, signingKeys: keys, streams } = parts;
  return {
    keys,
    inspect: (subject: LinkSubject) =>
      host.ask(LINK, { partitionId: host.partitionOf(subject.invocationId), ...subject }),
    routeServices: { signing: { keys, streams: streams.service } },
  };
}
