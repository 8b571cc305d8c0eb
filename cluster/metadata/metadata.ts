export interface MetadataDocument {
  readonly name: string;
  /** Starts at 1, and is incremented by every write. */
  readonly version: number;
  readonly contents: Uint8Array;
}

/** Outcome of a conditional write. */
export interface MetadataWriteResult {
  /** False when the document was not at the expected version: nothing has changed. */
  readonly isWritten: boolean;
  /** Version after the operation; zero when there is no document. */
  readonly version: number;
}

/** Small versioned documents by name, replicated in the metadata group; contents are opaque. */
export interface Metadata {
  /** Reads the document as this node has applied it; may be stale on a follower. */
  get(name: string): Promise<MetadataDocument | undefined>;
  /** Reads linearizably: sees every write acknowledged before the call. */
  getLatest(name: string): Promise<MetadataDocument | undefined>;
  /** Names of all documents that start with `prefix`, in byte order. */
  list(prefix: string): Promise<readonly string[]>;
  /**
   * Writes the document if it is at `expectedVersion`; zero means that it must not exist.
   * @throws ClusterError `NOT_LEADER` or `OVERLOADED` if the outcome is unknown or the write was
   *   refused
   */
  put(name: string, contents: Uint8Array, expectedVersion: number): Promise<MetadataWriteResult>;
  /** Removes the document when it is at `expectedVersion`. */
  delete(name: string, expectedVersion: number): Promise<MetadataWriteResult>;
  /**
   * Calls back once with the current document, then after every change, in order, until the
   * returned function is called. The argument is `undefined` if the document does not exist.
   */
  watch(name: string, callback: (document: MetadataDocument | undefined) => void): () => void;
}
