import { ClusterError } from "#base/cluster-error";
import type { Metadata, MetadataDocument } from "./metadata.ts";

/** The most attempts when other writers change the same document concurrently. */
const ATTEMPTS_MAX = 16;

/**
 * Changes a document by read-modify-write, and retries if another writer changed it first.
 * @param edit gets the current document; returns new contents, or `undefined` to leave it unchanged
 * @returns the version that holds the edit
 * @throws ClusterError `CONFLICT` if every attempt conflicts; also anything that `edit` throws
 */
export async function editDocument(
  metadata: Metadata,
  name: string,
  edit: (document: MetadataDocument | undefined) => Uint8Array | undefined,
): Promise<number> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const document = await metadata.getLatest(name);
    const expectedVersion = document?.version ?? 0;
    const contents = edit(document);
    if (contents === undefined) return expectedVersion;
    const { isWritten, version } = await metadata.put(name, contents, expectedVersion);
    if (isWritten) return version;
  }
  throw new ClusterError("CONFLICT", `Others keep changing the document "${name}"; try again`);
}
