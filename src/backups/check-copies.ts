/** Any node can read in the store whether the backups have the last change of a document. */
import { type Metadata, seedOriginOf } from "#cluster";
import type { FollowedDocumentName } from "#schema";
import type { ObjectStore } from "../snapshots/index.ts";
import type { Origin } from "./backup-format.ts";
import { readCatalog } from "./catalog.ts";
import { folderOf, knowsToken, readFolderBook, readOwner } from "./folder-book.ts";
import { readNewest } from "./newest-documents.ts";

/** Where a cluster keeps its backups. */
export interface BackupPlace {
  readonly root: ObjectStore;
  readonly origin: Origin;
}

/** Folders that the cluster keeps up, by location, with the reason if one is behind. */
export type KeptCopies = ReadonlyMap<string, string | undefined>;

/** Rejects while the store or the metadata does not answer. */
export async function checkCopies(
  { root, origin }: BackupPlace,
  metadata: Metadata,
  name: FollowedDocumentName,
): Promise<KeptCopies> {
  const own = folderOf(root, origin.clusterFingerprint);
  const { owner } = await readOwner(own);
  const { book } = await readFolderBook(metadata);
  const copies = new Map<string, string | undefined>();
  if (!knowsToken(book, owner)) return copies;
  const latest = await metadata.get(name);
  const check = async (store: ObjectStore) => {
    const stored = (await readNewest(store)).documents.find((each) => each.name === name);
    const isSame = latest === undefined || stored?.contents.equals(latest.contents) === true;
    copies.set(store.location, isSame ? undefined : "the cluster has not written the change yet");
  };
  if (owner !== undefined || (await readCatalog(own)).catalog !== undefined) await check(own);
  for (const { fingerprint } of book.inherited ?? []) {
    const store = folderOf(root, fingerprint);
    const heir = (await readOwner(store)).owner?.clusterFingerprint;
    if (heir === origin.clusterFingerprint) await check(store);
  }
  const original = book.inherited === undefined ? await seedOriginOf(metadata) : undefined;
  const store = original === undefined ? undefined : folderOf(root, original);
  if (store && (await readCatalog(store)).catalog?.clusterName === origin.clusterName) {
    copies.set(store.location, 'the cluster takes them over after "stet cluster release"');
  }
  return copies;
}
