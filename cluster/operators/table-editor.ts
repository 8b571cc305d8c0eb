import { ClusterError } from "#base/cluster-error";
import { editDocument } from "../metadata/edit-document.ts";
import type { Metadata, MetadataDocument } from "../metadata/metadata.ts";
import {
  decodePartitionTable,
  encodePartitionTable,
  PARTITION_TABLE_DOCUMENT,
} from "../placement/partition-table-codec.ts";
import {
  findPlacement,
  type PartitionPlacement,
  type PlacementTable,
  withPartition,
} from "../placement/placement-table.ts";
import type { ChangedPartitionReply } from "./replies.ts";

/** The JSON body of an operator's call, before it is validated. */
export type OperatorRequestBody = Readonly<Record<string, unknown>>;

/** The partition table as this node has applied it. */
export async function readPartitionTable(metadata: Metadata): Promise<PlacementTable> {
  return requirePartitionTable(await metadata.get(PARTITION_TABLE_DOCUMENT));
}

/**
 * Decodes the partition table from its metadata document.
 * @throws ClusterError `NOT_PROVISIONED` if the document does not exist yet
 */
export function requirePartitionTable(document: MetadataDocument | undefined): PlacementTable {
  if (document !== undefined) return decodePartitionTable(document.contents, document.version);
  throw new ClusterError(
    "NOT_PROVISIONED",
    "There is no partition table yet: it is planned once the expected nodes have joined, or a " +
      "few seconds after the cluster was created",
  );
}

/** Changes the partition table; resolves with the version that holds the change. */
export function editPartitionTable(
  metadata: Metadata,
  edit: (table: PlacementTable) => PlacementTable,
): Promise<number> {
  return editDocument(metadata, PARTITION_TABLE_DOCUMENT, (document) => {
    return encodePartitionTable(edit(requirePartitionTable(document)));
  });
}

/** Changes one partition. Resolves with the reply for tools. */
export async function editPartition(
  metadata: Metadata,
  partitionId: number,
  edit: (partition: PartitionPlacement) => PartitionPlacement,
): Promise<ChangedPartitionReply> {
  const version = await editPartitionTable(metadata, (table) =>
    withPartition(table, edit(requirePartition(table, partitionId))),
  );
  return { partitionId, version };
}

export function requirePartition(table: PlacementTable, partitionId: number): PartitionPlacement {
  const partition = findPlacement(table, partitionId);
  if (partition !== undefined) return partition;
  throw new ClusterError("PARTITION_UNKNOWN", `There is no partition ${partitionId}`);
}

/** Refuses a node that has no replica of the partition. */
export function requireReplicaOnNode(
  { partitionId, replicas }: PartitionPlacement,
  nodeId: number,
): void {
  if (replicas.some((replica) => replica.nodeId === nodeId)) return;
  throw new ClusterError(
    "INVALID_REQUEST",
    `Node ${nodeId} has no replica of partition ${partitionId}`,
  );
}

/** Reads a field that must be a non-negative integer. */
export function readWholeNumber(request: OperatorRequestBody, name: string): number {
  const value = request[name];
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  throw new ClusterError("INVALID_REQUEST", `"${name}" is a whole number`);
}
