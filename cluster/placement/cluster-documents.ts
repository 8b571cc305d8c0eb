import type { PartitionTable } from "#partitioning";
import {
  decodeNodesDocument,
  NODES_DOCUMENT,
  type NodesDocument,
} from "../membership/nodes-document.ts";
import type { Metadata, MetadataDocument } from "../metadata/metadata.ts";
import { decodePartitionTable, PARTITION_TABLE_DOCUMENT } from "./partition-table-codec.ts";
import { type PlacementTable, routingTableOf } from "./placement-table.ts";
import { ReplicaLocations } from "./replica-locations.ts";

/** Receives changes of the nodes document and the partition table. */
export interface ClusterDocumentsListener {
  onNodes(nodes: NodesDocument): void;
  /**
   * Called for each version of the partition table after the first. The node's startup code handles
   * the first version itself.
   */
  onTable(table: PlacementTable): void;
  /** Called after every change of the nodes document or the partition table. */
  onChange(): void;
}

/** This node's current copy of the nodes document and the partition table. */
export class ClusterDocuments {
  /** The node of each replica, according to the newest partition table. */
  readonly locations = new ReplicaLocations();
  readonly #listener: ClusterDocumentsListener;
  readonly #tableListeners = new Set<(table: PartitionTable) => void>();
  #nodes: NodesDocument | undefined;
  #placement: PlacementTable | undefined;
  #table: PartitionTable | undefined;
  #isClosed = false;

  constructor(listener: ClusterDocumentsListener) {
    this.#listener = listener;
  }

  get nodes(): NodesDocument | undefined {
    return this.#nodes;
  }

  get placement(): PlacementTable | undefined {
    return this.#placement;
  }

  /** The partition table in the form that routing uses. */
  get table(): PartitionTable | undefined {
    return this.#table;
  }

  watchTable(callback: (table: PartitionTable) => void): () => void {
    const listener = (table: PartitionTable) => callback(table);
    this.#tableListeners.add(listener);
    return () => this.#tableListeners.delete(listener);
  }

  /** Starts watching both documents, and resolves once both have been received. */
  follow(metadata: Metadata): Promise<void> {
    return new Promise((resolve) => {
      const resolveIfComplete = () => {
        if (this.#placement !== undefined && this.#nodes !== undefined) resolve();
      };
      metadata.watch(NODES_DOCUMENT, (document) => {
        this.#takeNodes(document);
        resolveIfComplete();
      });
      metadata.watch(PARTITION_TABLE_DOCUMENT, (document) => {
        this.#takeTable(document);
        resolveIfComplete();
      });
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#tableListeners.clear();
  }

  #takeNodes(document: MetadataDocument | undefined): void {
    if (document === undefined || this.#isClosed) return;
    this.#nodes = decodeNodesDocument(document.contents);
    this.#listener.onNodes(this.#nodes);
    this.#listener.onChange();
  }

  #takeTable(document: MetadataDocument | undefined): void {
    if (document === undefined || this.#isClosed) return;
    const isFirst = this.#placement === undefined;
    const placement = decodePartitionTable(document.contents, document.version);
    const table = routingTableOf(placement);
    this.#placement = placement;
    this.#table = table;
    this.locations.update(placement);
    if (!isFirst) this.#listener.onTable(placement);
    this.#listener.onChange();
    for (const listener of this.#tableListeners) listener(table);
  }
}
