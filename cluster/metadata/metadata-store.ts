import type { MetadataDocument } from "./metadata.ts";

export interface StoredMetadata {
  /** The log index up to which the documents reflect the log. */
  readonly appliedIndex: number;
  readonly documents: readonly MetadataDocument[];
}

/** One atomic change of the store. */
export interface MetadataStoreChange {
  readonly appliedIndex: number;
  /** New state of the documents that changed, by name; `undefined` removes one. */
  readonly documents: ReadonlyMap<string, MetadataDocument | undefined>;
  /**
   * True if `documents` replaces the whole store, so that documents which it does not list are
   * removed.
   */
  readonly isReplacement: boolean;
}

/** Persistent storage for the metadata group's documents. */
export interface MetadataStore {
  load(): Promise<StoredMetadata>;
  /**
   * Applies a change atomically, in the order of the calls. The change is durable only after
   * `flush`.
   */
  write(change: MetadataStoreChange): Promise<void>;
  /** Makes every write so far durable. */
  flush(): Promise<void>;
}
