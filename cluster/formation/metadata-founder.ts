import { copyCountsOf } from "#base/replication-text";
import type { ClusterOptions } from "../cluster-options.ts";
import { type DataDirectory, FORMAT_VERSION } from "../membership/data-directory.ts";
import {
  decodeNodesDocument,
  encodeNodesDocument,
  NODES_DOCUMENT,
  type ProvisionedSettings,
} from "../membership/nodes-document.ts";
import { newNodeRecord } from "../membership/register-node.ts";
import { editDocument } from "../metadata/edit-document.ts";
import type { Metadata } from "../metadata/metadata.ts";
import type { MetadataGroup } from "../metadata/metadata-group.ts";
import type { ClusterDocuments } from "../placement/cluster-documents.ts";
import { buildNodeRegistration, legacyClusterSettings, settingsOfNewCluster } from "./bootstrap.ts";
import { type StagedRestore, writeRestoredMetadata } from "./cluster-seed.ts";

/** The dependencies of `writeInitialMetadata` and `markLostNodesGone`. */
export interface InitialMetadataOptions {
  readonly options: ClusterOptions;
  readonly directory: DataDirectory;
  readonly group: MetadataGroup;
  readonly metadata: Metadata;
  readonly documents: ClusterDocuments;
  /** Settings with which the cluster has just been created. */
  readonly provisioned: ProvisionedSettings | undefined;
  /** The restored data that the new cluster starts with, if any. */
  readonly seed: StagedRestore | undefined;
}

/**
 * Marks the nodes in `recoverMetadata.lostNodes` as gone. It runs on a node that continues alone
 * after a disaster.
 */
export async function markLostNodesGone({
  options,
  group,
  metadata,
}: InitialMetadataOptions): Promise<void> {
  const lostNodes = options.recoverMetadata?.lostNodes ?? [];
  if (lostNodes.length === 0) return;
  await group.whenLeader();
  await editDocument(metadata, NODES_DOCUMENT, (document) => {
    if (document === undefined) return undefined;
    const before = decodeNodesDocument(document.contents);
    const nodes = before.nodes.map((node) =>
      lostNodes.includes(node.nodeId) ? { ...node, storageState: "gone" as const } : node,
    );
    return encodeNodesDocument({ ...before, nodes });
  });
}

/**
 * Writes the first nodes document, if this node created the cluster and the document does not exist
 * yet. The controller then derives the partition table from it.
 */
export async function writeInitialMetadata(founder: InitialMetadataOptions): Promise<void> {
  const { options, directory, group, metadata, documents, provisioned, seed } = founder;
  if (!directory.identity.isFounder || documents.nodes !== undefined) return;
  await group.whenLeader();
  if (documents.nodes !== undefined) return;
  // Clusters of an earlier version have a partition table but no nodes document.
  const { placement } = documents;
  const settings =
    placement === undefined
      ? (provisioned ?? settingsOfNewCluster(options, seed ?? {}))
      : legacyClusterSettings(placement.partitions.length);
  const record = newNodeRecord(
    directory.identity.nodeId,
    buildNodeRegistration(options, directory),
  );
  if (seed !== undefined && placement === undefined) {
    const replication = copyCountsOf(settings);
    await writeRestoredMetadata(seed, metadata, { founder: record, replication });
  }
  const contents = encodeNodesDocument({
    nodes: [record],
    burntIds: [],
    settings,
    format: FORMAT_VERSION,
  });
  await metadata.put(NODES_DOCUMENT, contents, 0);
}
