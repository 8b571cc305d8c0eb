import { assert } from "#base/assert";
import { ByteReader } from "#base/byte-reader";
import { ByteWriter } from "#base/byte-writer";
import {
  field,
  optional,
  preservingMessage,
  repeated,
  string,
  stringEnum,
  uint,
} from "#base/wire-codec";

/**
 * A node's operator-set state. Only an `active` node gets partition replicas. `draining` nodes vote
 * in the metadata group only as a minority, and a `disabled` node does not vote.
 */
export type WorkerState = "active" | "draining" | "disabled";

/** Whether a node may hold replicas. `gone` means that its replicas must be replaced now. */
export type NodeStorageState = "read-write" | "read-only" | "gone";

/** The cluster's record of one node, whether the node is running or not. */
export interface NodeRecord {
  /** The node's id. It is never reused, not even for another data directory. */
  readonly nodeId: number;
  readonly nodeName: string;
  /**
   * Random id of the node's data directory. A name belongs to the directory that first registered
   * it.
   */
  readonly directoryId: string;
  readonly address: string;
  readonly roles: readonly string[];
  /** Failure domain, as region or region.zone; empty when it was not given. */
  readonly location: string;
  readonly workerState: WorkerState;
  readonly storageState: NodeStorageState;
  /** Name of the first node on the same machine. Missing if the node is alone on its machine. */
  readonly machine?: string | undefined;
}

/** Settings with which the cluster was provisioned, for the first partition table. */
export interface ProvisionedSettings {
  readonly partitionCount: number;
  readonly nodeCopies: number;
  readonly zoneCopies: number;
  readonly regionCopies?: number | undefined;
  /** Number of nodes to wait for, briefly, before creating the first partition table. */
  readonly expectedNodes: number;
}

export interface NodesDocument {
  /** Sorted by ascending id. */
  readonly nodes: readonly NodeRecord[];
  /** Ids of nodes that were removed or replaced. */
  readonly burntIds: readonly number[];
  readonly settings: ProvisionedSettings;
  /**
   * The format in which nodes may write. Missing until the cluster has enabled a format after
   * `BASELINE_FORMAT_VERSION`.
   */
  readonly format?: number | undefined;
}

export const NODES_DOCUMENT = "nodes";

const FORMAT_VERSION = 1;

const record = preservingMessage<NodeRecord>({
  nodeId: field(1, uint),
  nodeName: field(2, string),
  directoryId: field(3, string),
  address: field(4, string),
  roles: repeated(5, string),
  location: field(6, string),
  workerState: field(7, stringEnum("active", "draining", "disabled")),
  storageState: field(8, stringEnum("read-write", "read-only", "gone")),
  machine: optional(9, string),
});

const settings = preservingMessage<ProvisionedSettings>({
  partitionCount: field(1, uint),
  nodeCopies: field(2, uint),
  zoneCopies: field(3, uint),
  expectedNodes: field(4, uint),
  regionCopies: optional(5, uint),
});

const documentCodec = preservingMessage<NodesDocument>({
  nodes: repeated(1, record),
  burntIds: repeated(2, uint),
  settings: field(3, settings),
  format: optional(4, uint),
});

export function encodeNodesDocument(document: NodesDocument): Uint8Array {
  const writer = new ByteWriter();
  writer.writeVarint(FORMAT_VERSION);
  documentCodec.write(writer, document);
  return writer.finish();
}

export function decodeNodesDocument(contents: Uint8Array): NodesDocument {
  const reader = new ByteReader(contents);
  const format = reader.readVarint();
  assert(format === FORMAT_VERSION, "the nodes have a format that this build reads");
  return documentCodec.read(reader);
}

export function findNode(document: NodesDocument, nodeId: number): NodeRecord | undefined {
  return document.nodes.find((node) => node.nodeId === nodeId);
}

/** Adds a node or replaces its record. */
export function withNode(document: NodesDocument, node: NodeRecord): NodesDocument {
  const others = document.nodes.filter(({ nodeId }) => nodeId !== node.nodeId);
  const nodes = [...others, node].sort((left, right) => left.nodeId - right.nodeId);
  return { ...document, nodes };
}

/** Removes a node, and marks its id as never to be reused. */
export function withoutNode(document: NodesDocument, nodeId: number): NodesDocument {
  const nodes = document.nodes.filter((node) => node.nodeId !== nodeId);
  return { ...document, nodes, burntIds: [...document.burntIds, nodeId] };
}

/** Whether a node's roles and operator-set states allow replicas on it. */
export function mayHoldReplicas({ roles, workerState, storageState }: NodeRecord): boolean {
  return (
    roles.includes("worker") &&
    roles.includes("log-server") &&
    workerState === "active" &&
    storageState === "read-write"
  );
}

export function mayVoteOnMetadata({
  roles,
  workerState,
  storageState,
}: Pick<NodeRecord, "roles" | "workerState" | "storageState">): boolean {
  return roles.includes("metadata-server") && workerState !== "disabled" && storageState !== "gone";
}
