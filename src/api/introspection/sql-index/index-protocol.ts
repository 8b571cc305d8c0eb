/** Messages between the SQL index in the query process and the node, which has the partitions. */

import type { KeySecrets } from "#security/encryption/index";

/** While it reads rows, the index works this long before it asks the node whether to pause. */
export const INDEX_WORK_SLICE_MS = 50;

/** Requests from the index to the node. Each gets a `SqlIndexResponse`. */
export type SqlIndexRequest =
  /**
   * Start sending changes. `isResumed` means that the index continues from an earlier process's
   * file.
   */
  | { readonly ask: "begin"; readonly isResumed: boolean }
  /**
   * Asks the node to send all changes that it has applied so far. The index must keep merging
   * changes while it waits for the response.
   */
  | { readonly ask: "catch-up"; readonly withAttempts: boolean }
  /** Send the next rows of a partition that is not in this node's store. */
  | { readonly ask: "tell-all"; readonly partitionId: number }
  /** Respond when calls can spare the CPU for reading more rows. */
  | { readonly ask: "rest" }
  /**
   * Asks the node for the rows of the invocations that it is running. They come in the response,
   * not in the stream of changes.
   */
  | { readonly ask: "in-flight" };

/** The node's response to a request of the index. It says where the index finds the rows. */
export interface SqlIndexResponse {
  /** The folder of this node's store, or undefined if the store is in memory. */
  readonly directory: string | undefined;
  /** Partitions whose rows the index can read directly from this node's store, in `directory`. */
  readonly storedIds: readonly number[];
  /** Partitions whose changes the node sends. */
  readonly partitionIds: readonly number[];
  /**
   * False if the node cannot send all changes of `partitionIds`, because some are on nodes that it
   * cannot reach. After `tell-all`, it is false while the partition has more rows.
   */
  readonly isWhole: boolean;
  /** The rows, in the response to an `in-flight` request. */
  readonly rows?: Uint8Array<ArrayBuffer>;
  /** The secrets for decrypting error messages. Missing if the cluster has no keys. */
  readonly keys?: KeySecrets;
}

/** Messages from the index in the query process to the node. */
export type FromSqlIndex =
  | {
      readonly kind: "index-request";
      readonly requestId: number;
      readonly request: SqlIndexRequest;
    }
  /** The index has merged this many more bytes of changes. */
  | { readonly kind: "index-merged"; readonly byteCount: number }
  /** The index is saved up to these log positions, by partition. */
  | { readonly kind: "index-saved"; readonly places: ReadonlyMap<number, number> }
  /**
   * The index was discarded, after a failure (`reason`) or at the node's request. The node must
   * stop sending changes; the next query starts a new index.
   */
  | { readonly kind: "index-ended"; readonly reason: string | undefined };

/** Messages from the node to the index in the query process. */
export type ToSqlIndex =
  | { readonly kind: "index-changes"; readonly bytes: Uint8Array<ArrayBuffer> }
  | {
      readonly kind: "index-answer";
      readonly requestId: number;
      readonly answer: SqlIndexResponse | undefined;
      /** The reason why there is no response. */
      readonly failure: string | undefined;
    }
  /** The node has stopped sending changes, so the current index is useless. */
  | { readonly kind: "index-end" };
