import { createHash, timingSafeEqual } from "node:crypto";
import type { DialInService } from "#api/ingress/index";
import type { Scheduler } from "#base/clock";
import { isLoopback } from "#base/loopback";
import type { Cluster } from "#cluster";
import type { StetConfiguration } from "#platform/config/index";
import { type DialIns, knownNodesMessage } from "#runtime/invoker/index";
import { IngressDirectory } from "./ingress-directory.ts";

/** The parts of the node that the dial-in service needs. */
interface ServiceParts {
  readonly configuration: StetConfiguration;
  readonly cluster: Pick<Cluster, "calls" | "membership">;
  readonly scheduler: Scheduler;
}

/**
 * Creates the service that accepts handlers which dial in. Returns undefined if the configuration
 * allows none.
 */
export function openDialInService(
  parts: ServiceParts,
  dialIns: DialIns,
): DialInService | undefined {
  const { configuration, cluster, scheduler } = parts;
  const { dialInSecret, dialsInFromLoopback, requiresToken } = configuration.ingress;
  const isOpen = dialInSecret !== undefined || dialsInFromLoopback || requiresToken;
  if (!isOpen) return undefined;
  const directory = new IngressDirectory(cluster, scheduler);
  const { self, clusterFingerprint } = cluster.membership;
  const retirement = new AbortController();
  return {
    nodeId: self.nodeId,
    carry: (...stream) => dialIns.carry(...stream),
    takePiece: (info, parts) => dialIns.takePiece(info, parts),
    async *follow(signal) {
      const either = AbortSignal.any([signal, retirement.signal]);
      const { nodeId } = self;
      for await (const nodes of directory.follow(either)) {
        yield knownNodesMessage.encode({
          cluster: clusterFingerprint.toString(36),
          nodeId,
          nodes,
        });
      }
    },
    advertise: (url) => directory.advertise(url),
    retire() {
      retirement.abort();
      dialIns.retire();
    },
    findProblem(secret, { remoteAddress }) {
      // A client without a remote address uses a Unix socket, and so is local.
      const isLocal = remoteAddress === undefined || isLoopback(remoteAddress);
      if (dialsInFromLoopback && isLocal) return undefined;
      if (secret === undefined) return "handlers need the secret of ingress.dial-in-secret";
      const isKnown = dialInSecret !== undefined && isEqual(secret, dialInSecret.reveal());
      return isKnown
        ? undefined
        : "the secret of the handlers is not that of ingress.dial-in-secret";
    },
  };
}

/** Compares two texts in constant time. */
function isEqual(first: string, second: string): boolean {
  const [left, right] = [first, second].map((text) => createHash("sha256").update(text).digest());
  return timingSafeEqual(left as Buffer, right as Buffer);
}
