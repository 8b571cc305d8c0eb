/** What the index, in the query process, and the event loop, which has the partitions, tell. */

import type { KeySecrets } from "#security/encryption/index";

/** While it reads rows, the index works so long before it asks whether to rest. */
export const STRETCH_MS = 50;

/** What the index asks for; each is answered by `SqlIndexAnswer`. */
export type SqlIndexRequest =
  /** Begin to tell changes; resumed, what an earlier process has saved is there. */
  | { readonly ask: "begin"; readonly isResumed: boolean }
  /** Tell everything that is applied now. The index has to merge while it waits for the answer. */
  | { readonly ask: "catch-up"; readonly withAttempts: boolean }
  /** Tell all rows of a partition that is in no store here. */
  | { readonly ask: "tell-all"; readonly partitionId: number }
  /** Answer when calls can spare the processor for more rows. */
  | { readonly ask: "rest" }
  /** Answer with the rows of what runs here, beside all changes. */
  | { readonly ask: "in-flight" };

/** Where rows are. */
export interface SqlIndexAnswer {
  /** Folder of the store of this node; undefined: it is in memory. */
  readonly directory: string | undefined;
  /** Partitions whose rows are in that store. */
  readonly storedIds: readonly number[];
  /** Partitions whose changes are told. */
  readonly partitionIds: readonly number[];
  /** False if other nodes know more of them, and cannot be asked now. */
  readonly isWhole: boolean;
  /** Rows that were asked for. */
  readonly rows?: Uint8Array<ArrayBuffer>;
  /** For errors, which are encrypted; missing if the cluster has no keys. */
  readonly keys?: KeySecrets;
}

/** From the query process. */
export type FromSqlIndex =
  | {
      readonly kind: "index-request";
      readonly requestId: number;
      readonly request: SqlIndexRequest;
    }
  /** So many bytes of changes are merged. */
  | { readonly kind: "index-merged"; readonly byteCount: number }
  /** The index is saved up to these places of the logs, by partition. */
  | { readonly kind: "index-saved"; readonly places: ReadonlyMap<number, number> }
  /** The index has failed and begins anew with the next query: send it no more changes. */
  | { readonly kind: "index-ended"; readonly reason: string | undefined };

/** To the query process. */
export type ToSqlIndex =
  | { readonly kind: "index-changes"; readonly bytes: Uint8Array<ArrayBuffer> }
  | {
      readonly kind: "index-answer";
      readonly requestId: number;
      readonly answer: SqlIndexAnswer | undefined;
      /** Why there is none. */
      readonly failure: string | undefined;
    }
  /** Changes are no longer told: what is there is of no use. */
  | { readonly kind: "index-end" };
