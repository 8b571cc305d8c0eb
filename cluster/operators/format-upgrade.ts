import { ClusterError } from "#base/cluster-error";
import type { Cluster } from "../cluster-options.ts";
import { BASELINE_FORMAT_VERSION, FORMAT_VERSION } from "../membership/data-directory.ts";
import {
  decodeNodesDocument,
  encodeNodesDocument,
  NODES_DOCUMENT,
  type NodesDocument,
} from "../membership/nodes-document.ts";
import { editDocument } from "../metadata/edit-document.ts";
import { requestLiveNodeReports } from "../placement/controller.ts";
import type { NodeReport } from "../placement/node-report.ts";
import type { FinishUpgradeReply } from "./replies.ts";

/**
 * Lets all nodes write the newest format. From then on, no earlier version can open their
 * directories, and only nodes that know the format can join.
 *
 * It queries the nodes for their formats instead of reading the nodes document, because an earlier
 * version may have written that and dropped the fields that it does not know.
 * @throws ClusterError `CONFLICT` if a node does not respond or does not know the format
 */
export async function enableNewestFormat(
  cluster: Pick<Cluster, "calls" | "membership" | "metadata">,
): Promise<FinishUpgradeReply> {
  const reports = await requestLiveNodeReports(cluster);
  let previousFormat = FORMAT_VERSION;
  await editDocument(cluster.metadata, NODES_DOCUMENT, (document) => {
    if (document === undefined) throw new ClusterError("NOT_PROVISIONED", "There are no nodes");
    const nodes = decodeNodesDocument(document.contents);
    previousFormat = nodes.format ?? BASELINE_FORMAT_VERSION;
    if (previousFormat >= FORMAT_VERSION) return undefined;
    requireKnown(nodes, reports);
    return encodeNodesDocument({ ...nodes, format: FORMAT_VERSION });
  });
  return { format: Math.max(previousFormat, FORMAT_VERSION), previousFormat };
}

/** Whether all other nodes are marked as gone. This node then need not wait for them to upgrade. */
export function isOnlyNode({ nodes }: NodesDocument, nodeId: number): boolean {
  return nodes.every((node) => node.nodeId === nodeId || node.storageState === "gone");
}

function requireKnown({ nodes }: NodesDocument, reports: readonly NodeReport[]): void {
  for (const { nodeId, nodeName, storageState } of nodes) {
    if (storageState === "gone") continue;
    const report = reports.find((each) => each.nodeId === nodeId);
    if (report !== undefined && (report.format ?? BASELINE_FORMAT_VERSION) >= FORMAT_VERSION)
      continue;
    const why =
      report === undefined
        ? "does not answer: start it, or remove it from the cluster"
        : "runs an earlier build: upgrade it";
    throw new ClusterError("CONFLICT", `Node N${nodeId} ("${nodeName}") ${why} first`, {
      details: { nodeId, nodeName },
    });
  }
}
