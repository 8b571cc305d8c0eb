/** Connects the renewal of the cluster's authority to the other nodes. */

import type { Clock } from "#base/clock";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Cluster, NodeInfo } from "#cluster";
import { formatAllows } from "#core/records/formats";
import type { AuthorityAnnouncement } from "./authorities.ts";
import { AuthorityRenewal } from "./authority-renewal.ts";
import { handleTrustRequest, type NodeTrust, type NodeTrustOptions } from "./node-trust.ts";
import type { NodeTrustResponse } from "./renewal-status.ts";

const SERVICE = "access.trust";
const TIMEOUT_MS = 10_000;

interface TrustRequest {
  readonly announcement?: AuthorityAnnouncement | undefined;
}

/**
 * Registers the service through which this node follows a renewal, and returns the object that
 * drives a renewal from this node.
 */
export function openAuthorityRenewal(
  cluster: Cluster,
  options: NodeTrustOptions & { readonly clock: Clock },
): AuthorityRenewal {
  cluster.transport.register(SERVICE, async (request) =>
    encodeJson(await handleTrustRequest(options, decodeJson<TrustRequest>(request).announcement)),
  );
  return new AuthorityRenewal({
    ...options,
    isAllowed: () => formatAllows(cluster.format, "authority-renewal"),
    askNodes: async (announcement) => {
      const nodes = cluster.membership.nodes().filter((node) => node.storageState !== "gone");
      const askAll = (some: readonly NodeInfo[]) =>
        Promise.all(some.map((node) => ask(cluster, node, { announcement })));
      // Query the primary node of each machine first, since it writes the certificate files that
      // the machine's other nodes read.
      const firsts = await askAll(nodes.filter(isPrimaryNodeOfMachine));
      const others = await askAll(nodes.filter((node) => !isPrimaryNodeOfMachine(node)));
      return [...firsts, ...others].sort((a, b) => a.name.localeCompare(b.name));
    },
  });
}

/** Whether a node is the primary node of its machine, or the only node there. */
export function isPrimaryNodeOfMachine({
  machine,
  nodeName,
}: Pick<NodeInfo, "machine" | "nodeName">): boolean {
  return machine === undefined || machine === nodeName;
}

async function ask(
  { transport }: Cluster,
  { nodeId, nodeName: name, isAlive }: NodeInfo,
  request: TrustRequest,
): Promise<NodeTrustResponse> {
  if (!isAlive) return { name, trust: "is down" };
  try {
    const target = { nodeId, service: SERVICE } as const;
    const answer = await transport.call(target, encodeJson(request), { timeoutMs: TIMEOUT_MS });
    return { name, trust: decodeJson<NodeTrust>(answer) };
  } catch (error) {
    const { code, message } = error as Error & { readonly code?: string };
    const unknown = "is starting, has no certificate, or runs an earlier version";
    return { name, trust: code === "SERVICE_UNKNOWN" ? unknown : `does not answer: ${message}` };
  }
}
