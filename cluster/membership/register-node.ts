import type { ClusterErrorCode } from "#base/cluster-error";
import { BASELINE_FORMAT_VERSION } from "./data-directory.ts";
import { findNode, type NodeRecord, type NodesDocument, withNode } from "./nodes-document.ts";

/** The description that a node sends when it requests to join. */
export interface NodeRegistration {
  readonly nodeName: string;
  readonly directoryId: string;
  readonly address: string;
  readonly roles: readonly string[];
  readonly location: string;
  /** Name of the first node on the same machine. Missing if the node is alone on its machine. */
  readonly machine?: string | undefined;
  /**
   * The id that the node is configured to have. It is available only if no node has ever had it.
   */
  readonly forceNodeId?: number | undefined;
  /**
   * The newest storage format that the node knows. Versions that do not send this field know only
   * `BASELINE_FORMAT_VERSION`.
   */
  readonly format?: number;
}

/**
 * The outcome of a registration: the new member's id and the updated document, or the reason for
 * refusal.
 */
export type RegistrationResult =
  | {
      readonly kind: "registered";
      readonly document: NodesDocument;
      readonly nodeId: number;
      /**
       * True if the node did not get its `forceNodeId`, because that id belonged to another
       * directory.
       */
      readonly isForcedIdBurnt: boolean;
    }
  | { readonly kind: "refused"; readonly code: ClusterErrorCode; readonly reason: string };

/** Liveness information about the node that currently holds a name. */
export interface NodeNameOwnerStatus {
  /** Whether the node still holds its name. It does unless it has been seen dead for a while. */
  isTaken(nodeId: number): boolean;
}

/**
 * Adds a node to the nodes document. A name belongs to one directory: while the node with that name
 * is alive, a second directory is refused. Once that node is dead, the newcomer takes the name and
 * gets a new id, and the old node's replicas are given up.
 */
export function registerNode(
  document: NodesDocument,
  registration: NodeRegistration,
  holderStatus: NodeNameOwnerStatus,
): RegistrationResult {
  const { nodeName, directoryId, forceNodeId, format = BASELINE_FORMAT_VERSION } = registration;
  if (document.format !== undefined && document.format > format) {
    const reason =
      `The cluster writes format ${document.format}, which the build of "${nodeName}" cannot ` +
      "read. Start it with the build that the other nodes run";
    return refused("FORMAT_UNSUPPORTED", reason);
  }
  const namesakes = document.nodes.filter(
    (node) => node.nodeName === nodeName && node.storageState !== "gone",
  );
  const own = namesakes.find((node) => node.directoryId === directoryId);
  if (own !== undefined) {
    const next = withNode(document, refreshed(own, registration));
    return { kind: "registered", document: next, nodeId: own.nodeId, isForcedIdBurnt: false };
  }
  const holder = namesakes.find((node) => holderStatus.isTaken(node.nodeId));
  if (holder !== undefined) {
    const reason =
      `The name "${nodeName}" belongs to node ${holder.nodeId} at ${holder.address || "?"}, ` +
      "which has another data directory and is running. Choose another name, or stop that node " +
      "first";
    return refused("NODE_NAME_TAKEN", reason);
  }
  const isReplacing = namesakes.length > 0;
  const isForced = forceNodeId !== undefined && !isUsed(document, forceNodeId);
  if (forceNodeId !== undefined && !isForced && !isReplacing) {
    const reason = `Node id ${forceNodeId} is or was another node's. Choose an id never used`;
    return refused("NODE_ID_TAKEN", reason);
  }
  const nodeId = isForced ? forceNodeId : nextId(document);
  let next = document;
  for (const old of namesakes) next = withNode(next, { ...old, storageState: "gone" });
  // A further thread must not refill a machine that an operator has drained.
  const first = next.nodes.find(
    (node) => node.nodeName === registration.machine && node.storageState !== "gone",
  );
  const workerState = first === undefined || first.workerState === "active" ? "active" : "draining";
  next = withNode(next, { ...newNodeRecord(nodeId, registration), workerState });
  const isForcedIdBurnt = forceNodeId !== undefined && !isForced;
  return { kind: "registered", document: next, nodeId, isForcedIdBurnt };
}

export function newNodeRecord(nodeId: number, registration: NodeRegistration): NodeRecord {
  const { nodeName, directoryId, address, roles, location, machine } = registration;
  return {
    nodeId,
    nodeName,
    directoryId,
    address,
    roles,
    location,
    workerState: "active",
    storageState: "read-write",
    machine,
  };
}

/**
 * Updates a member's record after a restart. The old `location` is kept if none is configured any
 * more; `machine` is always replaced.
 */
function refreshed(record: NodeRecord, registration: NodeRegistration): NodeRecord {
  const { address, roles, location, machine } = registration;
  return { ...record, address, roles, location: location || record.location, machine };
}

function isUsed(document: NodesDocument, nodeId: number): boolean {
  return document.burntIds.includes(nodeId) || findNode(document, nodeId) !== undefined;
}

function nextId({ nodes, burntIds }: NodesDocument): number {
  // The ids of removed nodes add up without bound, and a call takes only so many arguments.
  const ids = [...burntIds, ...nodes.map(({ nodeId }) => nodeId)];
  return ids.reduce((highest, id) => Math.max(highest, id), 0) + 1;
}

function refused(code: ClusterErrorCode, reason: string): RegistrationResult {
  return { kind: "refused", code, reason };
}
