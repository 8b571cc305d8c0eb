import { createHash } from "node:crypto";
import type { Metadata, MetadataDocument } from "#cluster";
import { hasCode } from "#core/errors/index";
import { FOLLOWED_DOCUMENTS } from "#platform/documents/document-table";
import type { ObjectStore } from "#platform/object-store/object-store";
import type { ArchiveIdentity } from "./snapshot-archive.ts";
import {
  CLUSTER_BYTES_MAX,
  CLUSTER_KEY,
  type ClusterDocumentsFile,
  decodeClusterDocuments,
  encodeFile,
} from "./snapshot-format.ts";
import type { SnapshotHome } from "./snapshot-home.ts";

/** Documents of the product begin with this; others say which nodes there are. */
const DOCUMENT_PREFIX = "schema/";

export interface DocumentBackupOptions {
  readonly identity: ArchiveIdentity;
  readonly metadata: Pick<Metadata, "list" | "get">;
  readonly partitionCount: number;
  nowMs(): number;
}

/** Keeps a copy of what partitions need to be of use: services, deployments and rules. */
export class DocumentBackup {
  readonly #options: DocumentBackupOptions;
  /** What was written last, and where, by name and version. */
  #written = "";

  constructor(options: DocumentBackupOptions) {
    this.#options = options;
  }

  /** `cluster.json` as it has to be now. */
  async encode(): Promise<Uint8Array> {
    const { identity, partitionCount, nowMs } = this.#options;
    return encodeFile<ClusterDocumentsFile>({
      cluster_name: identity.clusterName,
      cluster_fingerprint: identity.clusterFingerprint.toString(),
      node_name: identity.nodeName,
      created_at: new Date(nowMs()).toISOString(),
      num_partitions: partitionCount,
      documents: await this.#documents(),
    });
  }

  /**
   * Writes the documents, if they have changed since this node has written them.
   *
   * @param isChecked writes them in any case
   * @throws ServerError the store's error
   */
  async write(home: Pick<SnapshotHome, "claim" | "forget">, isChecked = false): Promise<void> {
    const store = await home.claim();
    const state = [store.location, versionsOf(await readDocuments(this.#options.metadata))].join();
    if (state === this.#written && !isChecked) return;
    const before = await store.get(CLUSTER_KEY, CLUSTER_BYTES_MAX);
    if (before !== undefined && !this.#isOwn(before.bytes)) {
      // Taken over by another cluster, which earlier versions did: this one goes elsewhere.
      home.forget();
      return;
    }
    try {
      await store.put(CLUSTER_KEY, await this.encode(), {
        replaces: { version: before?.version },
      });
    } catch (error) {
      // Another node has written it meanwhile: looked at again the next time.
      if (!hasCode(error, "OBJECT_CHANGED")) throw error;
      return;
    }
    this.#written = state;
  }

  /** Whether a folder has the version of a document that this node knows. */
  async isIn(store: ObjectStore, name: string): Promise<boolean> {
    const object = await store.get(CLUSTER_KEY, CLUSTER_BYTES_MAX);
    const stored = object && decodeClusterDocuments(object.bytes, CLUSTER_KEY).documents;
    const known = await this.#options.metadata.get(name);
    const contents = known && Buffer.from(known.contents).toString("base64");
    return stored?.find((each) => each.name === name)?.contents === contents;
  }

  #isOwn(bytes: Uint8Array): boolean {
    const { cluster_fingerprint: owner } = decodeClusterDocuments(bytes, CLUSTER_KEY);
    return BigInt(owner) === this.#options.identity.clusterFingerprint;
  }

  async #documents(): Promise<ClusterDocumentsFile["documents"]> {
    const documents = await readDocuments(this.#options.metadata);
    return documents.map(({ name, version, contents }) => ({
      name,
      version,
      contents: Buffer.from(contents).toString("base64"),
      sha256: createHash("sha256").update(contents).digest("hex"),
    }));
  }
}

/** All documents of one moment: the registry names others, which go with the next change. */
export async function readDocuments(
  metadata: Pick<Metadata, "list" | "get">,
): Promise<readonly MetadataDocument[]> {
  const read = async () => {
    const names = [...new Set([...(await metadata.list(DOCUMENT_PREFIX)), ...FOLLOWED_DOCUMENTS])];
    const documents = await Promise.all(names.map((name) => metadata.get(name)));
    return documents.filter((document) => document !== undefined);
  };
  for (let before = await read(); ; ) {
    const documents = await read();
    if (versionsOf(documents) === versionsOf(before)) return documents;
    before = documents;
  }
}

/** A text that changes whenever one of the documents does. */
export function versionsOf(documents: readonly MetadataDocument[]): string {
  return documents.map(({ name, version }) => `${name}@${version}`).join();
}
