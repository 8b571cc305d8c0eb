/**
 * Handles the metadata documents, such as encryption keys and tokens, that a backup folder stores
 * only once, in their newest version. Destroying a key or revoking a token thus takes effect in all
 * backups.
 */

import { Semaphore } from "#async/semaphore";
import { documentVersionsKey } from "#backup/snapshots/index";
import { decodeJson } from "#base/json-bytes";
import type { ClusterSeedData, Metadata } from "#cluster";
import { keepLatestWebhookSecrets } from "#connectors/events/index";
import { hasCode } from "#core/errors/index";
import {
  LATEST_BACKED_UP_DOCUMENTS,
  type MergedOnRestoreDocumentName,
  restoresNewestVersion,
} from "#platform/documents/document-table";
import type { ObjectStore } from "#platform/object-store/object-store";
import {
  decodeBackupFile,
  documentFromBase64,
  documentsSchema,
  documentToBase64,
  encodeBackupFile,
  getBackupObject,
  KEYS_FILE_KEY,
  sha256Of,
} from "./backup-format.ts";

type Documents = ClusterSeedData["documents"];
type Merge = (restored: Uint8Array, newest: Uint8Array) => Uint8Array;

export const ENCRYPTION_KEYS_DOCUMENT = "schema/keys";
const NEWLINE = 0x0a;

const MERGES: Readonly<Record<string, Merge>> = {
  "schema/events": keepLatestWebhookSecrets,
} satisfies Record<MergedOnRestoreDocumentName, Merge>;

/**
 * Returns the initial documents of a restored cluster, from those at the restore point and the
 * newest ones.
 */
export function mergeRestoredDocuments(restored: Documents, newest: Documents): Documents {
  const byName = new Map(restored.map(({ name, contents }) => [name, contents]));
  for (const { name, contents } of newest) {
    const [merge, before] = [MERGES[name], byName.get(name)];
    if (merge === undefined) byName.set(name, contents);
    else if (before !== undefined) byName.set(name, merge(before, contents));
  }
  return [...byName].map(([name, contents]) => ({ name, contents }));
}

/** The documents in `keys.json`; none if it is missing or damaged. */
export async function readKeysFile(store: ObjectStore) {
  const object = await getBackupObject(store, KEYS_FILE_KEY);
  try {
    const listed =
      object === undefined ? [] : decodeBackupFile(object.bytes, KEYS_FILE_KEY, documentsSchema);
    return { object, documents: listed.map(documentFromBase64) };
  } catch (error) {
    if (hasCode(error, "BACKUP_DAMAGED")) return { object, documents: [] };
    throw error;
  }
}

/** Returns a digest of the keys, tokens and revocations in a folder. */
export async function keysFileDigestOf(store: ObjectStore): Promise<string> {
  const documents = (await readKeysFile(store)).documents.filter(({ name }) =>
    restoresNewestVersion(name),
  );
  return sha256Of(documents.map(({ name, contents }) => `${name} ${sha256Of(contents)}`).join());
}

/** Whether the backups of a folder are encrypted with other keys than those of this cluster. */
export function hasOtherEncryptionKeys(stored: Documents, own: Documents): boolean {
  return keySetIdOf(stored) !== undefined && keySetIdOf(stored) !== keySetIdOf(own);
}

/**
 * Returns the id of a cluster's set of encryption keys: the public key for receipts, which is
 * created with the other keys and never changes.
 */
export function keySetIdOf(documents: Documents): string | undefined {
  return readableKeyFieldsOf(documents)?.publicKey;
}

interface ReadableKeyFields {
  readonly masterKey: string;
  readonly publicKey: string;
  readonly destroyed: readonly { readonly scope: string }[];
}

function readableKeyFieldsOf(documents: Documents): ReadableKeyFields | undefined {
  const contents = documents.find(({ name }) => name === ENCRYPTION_KEYS_DOCUMENT)?.contents;
  return contents && decodeReadableKeyFields(contents);
}

/** Returns the fields of the key document that are not encrypted, which are in its first line. */
export function decodeReadableKeyFields(contents: Uint8Array): ReadableKeyFields {
  const end = contents.indexOf(NEWLINE);
  return decodeJson(end === -1 ? contents : contents.subarray(0, end));
}

/**
 * Returns the scopes whose encryption keys a backup folder lists as destroyed, but this cluster
 * does not.
 */
export function findScopesWithRevivedKeys(stored: Documents, own: Documents): string[] {
  const scopesOf = (documents: Documents) =>
    new Set(readableKeyFieldsOf(documents)?.destroyed.map(({ scope }) => scope));
  return [...scopesOf(stored).difference(scopesOf(own))];
}

export async function readDocumentsForKeysFile(metadata: Pick<Metadata, "get">) {
  const documents = await Promise.all(LATEST_BACKED_UP_DOCUMENTS.map((name) => metadata.get(name)));
  return documents.filter((document) => document !== undefined);
}

/** Keeps `keys.json` of one folder up to date. */
export class KeysFileWriter {
  readonly #store: ObjectStore;
  readonly #metadata: Pick<Metadata, "get" | "getLatest">;
  readonly #prepare: () => Promise<void>;
  #savedVersions = "";
  readonly #saves = new Semaphore();

  /** @param prepare is called before each write, and rejects to prevent it */
  constructor(
    store: ObjectStore,
    metadata: Pick<Metadata, "get" | "getLatest">,
    prepare: () => Promise<void>,
  ) {
    this.#store = store;
    this.#metadata = metadata;
    this.#prepare = prepare;
  }

  /**
   * Saves the documents, and resolves with whether the cluster has any.
   * @param isChecked checks the store even if this node has already written these versions
   */
  save(isChecked = false): Promise<boolean> {
    return this.#saves.run(() => this.#save(isChecked));
  }

  async #save(isChecked: boolean): Promise<boolean> {
    const known = await readDocumentsForKeysFile(this.#metadata);
    if (known.length === 0) return false;
    if (!isChecked && documentVersionsKey(known) === this.#savedVersions) return true;
    const { object: before, documents: stored } = await readKeysFile(this.#store);
    // Read the cluster's documents after reading `keys.json`, so that the file is never overwritten
    // with older contents. Comparing version numbers would not work, because a recovery resets
    // them.
    const latest = await readDocumentsForKeysFile({
      get: (name) => this.#metadata.getLatest(name),
    });
    if (hasOtherEncryptionKeys(stored, latest)) {
      throw new Error(
        `The backups in ${this.#store.location} are encrypted with keys that this cluster does ` +
          "not have. Move that folder elsewhere, or set another backup.destination",
      );
    }
    const file = encodeBackupFile(latest.map(documentToBase64));
    if (before === undefined || Buffer.compare(before.bytes, file) !== 0) {
      this.#savedVersions = "";
      await this.#prepare();
      await this.#store.put(KEYS_FILE_KEY, file, { replaces: { version: before?.version } });
    }
    this.#savedVersions = documentVersionsKey(latest);
    return true;
  }
}
