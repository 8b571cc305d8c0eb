/** Any node can read in the store whether the backups have the last change of a document. */
import { type Metadata, seedOriginOf } from "#cluster";
import type { FollowedDocumentName } from "#schema";
import type { ObjectStore } from "../snapshots/index.ts";
import { CLUSTERS_FOLDER, type Origin } from "./backup-format.ts";
import { readCatalog } from "./catalog.ts";
import { folderOf, knowsToken, readFolderBook, readOwner } from "./folder-book.ts";
import { keysIdOf, readFollowed, readNewest } from "./newest-documents.ts";
import { forAll } from "./parts.ts";

const FOLDERS_AT_ONCE = 8;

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

/**
 * Locations of all folders that have a version of this cluster's keys: its own, and those of any
 * cluster that it descends from, or that was restored from it.
 */
export async function findKeyHolders(root: ObjectStore, metadata: Metadata): Promise<string[]> {
  const id = keysIdOf(await readFollowed(metadata));
  const names = id === undefined ? [] : await root.listFolders(CLUSTERS_FOLDER);
  const found: string[] = [];
  await forAll(names, FOLDERS_AT_ONCE, async (name) => {
    const store = folderOf(root, name);
    if (keysIdOf((await readNewest(store)).documents) === id) found.push(store.location);
  });
  return found.sort();
}
