import type { Duplex } from "node:stream";

import { ClusterError } from "#base/cluster-error";
import type { AllowedCallers } from "#base/service-table";
import { isClusterMember, type NodeIdentity } from "./hello.ts";

/** The sender of an incoming call. */
export interface Caller {
  /** The caller's node id. It is 0 for tools, and for nodes that have no id yet. */
  readonly nodeId: number;
  readonly kind: AllowedCallers;
  /**
   * The caller's socket. Absent if the transport has no sockets, and for calls from this node
   * itself.
   */
  readonly connection?: Duplex | undefined;
}

/** For each `callers` setting of an RPC service, the kinds of caller that may use the service. */
const ADMITTED: Readonly<Record<AllowedCallers, readonly AllowedCallers[]>> = {
  members: ["members"],
  joining: ["members", "joining"],
  tools: ["members", "joining", "tools"],
};

const NAMES: Readonly<Record<AllowedCallers, string>> = {
  members: "a member of this cluster",
  joining: "a node that joins",
  tools: "a tool",
};

/**
 * Classifies a caller as cluster member, joining node or tool, by the identity that it claims in
 * its handshake.
 */
export function callerOf(identity: NodeIdentity): Caller {
  const { nodeId, clusterName } = identity;
  if (isClusterMember(identity)) return { nodeId, kind: "members" };
  return { nodeId, kind: clusterName === "" ? "tools" : "joining" };
}

/** Returns the error if the caller may not call the service, or `undefined` if it may. */
export function callerAuthorizationError(
  service: { readonly name: string; readonly callers: AllowedCallers },
  caller: Caller,
): ClusterError | undefined {
  const admitted = ADMITTED[service.callers];
  if (admitted.includes(caller.kind)) return undefined;
  const text =
    `"${service.name}" may be called by ${admitted.map((kind) => NAMES[kind]).join(" or ")}, ` +
    `and this caller is ${NAMES[caller.kind]}`;
  return new ClusterError("CALLER_REFUSED", text, {
    details: { service: service.name, callers: service.callers, caller: caller.kind },
  });
}
