import { createHash } from "node:crypto";
import type { Metadata, MetadataDocument } from "#cluster";
import { hasCode } from "#core/errors/index";
import { LATEST_BACKED_UP_DOCUMENTS } from "#platform/documents/document-table";
import type { ObjectStore } from "#platform/object-store/object-store";
import type { ClusterSnapshotFolder } from "./cluster-snapshot-folder.ts";
import type { ArchiveIdentity } from "./snapshot-archive.ts";
import {
  CLUSTER_FILE_BYTES_MAX,
  CLUSTER_FILE_KEY,
  type ClusterDocumentsFile,
  decodeClusterDocuments,
  encodeSnapshotJson,
} from "./snapshot-format.ts";

/**
 * The name prefix of the metadata documents that a restore needs, such as services and rules. The
 * other documents describe the cluster's nodes.
 */
const DOCUMENT_PREFIX = "schema/";

export interface ClusterFileWriterOptions {
  readonly identity: ArchiveIdentity;
  readonly metadata: Pick<Metadata, "list" | "get">;
  readonly partitionCount: number;
  nowMs(): number;
}

/**
 * Keeps a copy, in `cluster.json`, of the documents that restored partitions need: services,
 * deployments and rules.
 */
export class ClusterFileWriter {
  readonly #options: ClusterFileWriterOptions;
  /** The location and the document versions of the last write. */
  #written = "";

  constructor(options: ClusterFileWriterOptions) {
    this.#options = options;
  }

  /** Encodes the current contents of `cluster.json`. */
  async encode(): Promise<Uint8Array> {
    const { identity, partitionCount, nowMs } = this.#options;
    return encodeSnapshotJson<ClusterDocumentsFile>({
      cluster_name: identity.clusterName,
      cluster_fingerprint: identity.clusterFingerprint.toString(),
      node_name: identity.nodeName,
      created_at: new Date(nowMs()).toISOString(),
      num_partitions: partitionCount,
      documents: await this.#documents(),
    });
  }

  /**
   * Writes the metadata documents to `cluster.json`, if they have changed since this node last
   * wrote them.
   *
   * @param isChecked writes them even if they are unchanged
   * @throws ServerError the store's error
   */
  async write(
    folder: Pick<ClusterSnapshotFolder, "claim" | "forget">,
    isChecked = false,
  ): Promise<void> {
    const store = await folder.claim();
    const state = [
      store.location,
      documentVersionsKey(await readDocumentsToBackUp(this.#options.metadata)),
    ].join();
    if (state === this.#written && !isChecked) return;
    const before = await store.get(CLUSTER_FILE_KEY, CLUSTER_FILE_BYTES_MAX);
    if (before !== undefined && !this.#isOwn(before.bytes)) {
      // Another cluster, running an earlier version of Stet, has taken over the snapshot folder.
      // Forget the folder, so that the next write claims a new one.
      folder.forget();
      return;
    }
    try {
      await store.put(CLUSTER_FILE_KEY, await this.encode(), {
        replaces: { version: before?.version },
      });
    } catch (error) {
      // Another node has written the file meanwhile. The next call checks it again.
      if (!hasCode(error, "OBJECT_CHANGED")) throw error;
      return;
    }
    this.#written = state;
  }

  /**
   * True if the folder's `cluster.json` has the same contents of a metadata document as this node.
   */
  async isIn(store: ObjectStore, name: string): Promise<boolean> {
    const object = await store.get(CLUSTER_FILE_KEY, CLUSTER_FILE_BYTES_MAX);
    const stored = object && decodeClusterDocuments(object.bytes, CLUSTER_FILE_KEY).documents;
    const known = await this.#options.metadata.get(name);
    const contents = known && Buffer.from(known.contents).toString("base64");
    return stored?.find((each) => each.name === name)?.contents === contents;
  }

  #isOwn(bytes: Uint8Array): boolean {
    const { cluster_fingerprint: owner } = decodeClusterDocuments(bytes, CLUSTER_FILE_KEY);
    return BigInt(owner) === this.#options.identity.clusterFingerprint;
  }

  async #documents(): Promise<ClusterDocumentsFile["documents"]> {
    const documents = await readDocumentsToBackUp(this.#options.metadata);
    return documents.map(({ name, version, contents }) => ({
      name,
      version,
      contents: Buffer.from(contents).toString("base64"),
      sha256: createHash("sha256").update(contents).digest("hex"),
    }));
  }
}

/**
 * Reads a consistent set of the metadata documents, by repeating the read until no version changes.
 * The deployment registry refers to other documents, which its next change may delete.
 */
export async function readDocumentsToBackUp(
  metadata: Pick<Metadata, "list" | "get">,
): Promise<readonly MetadataDocument[]> {
  const read = async () => {
    const names = [
      ...new Set([...(await metadata.list(DOCUMENT_PREFIX)), ...LATEST_BACKED_UP_DOCUMENTS]),
    ];
    const documents = await Promise.all(names.map((name) => metadata.get(name)));
    return documents.filter((document) => document !== undefined);
  };
  for (let before = await read(); ;) {
    const documents = await read();
    if (documentVersionsKey(documents) === documentVersionsKey(before)) return documents;
    before = documents;
  }
}

/** A text that changes whenever one of the documents does. */
export function documentVersionsKey(documents: readonly MetadataDocument[]): string {
  return documents.map(({ name, version }) => `${name}@${version}`).join();
}
