/**
 * The encryption keys of the cluster. The folder has only their newest version, which all backups
 * share: a key that is destroyed is gone from every one of them.
 */
import type { Metadata } from "#cluster";
import { hasCode } from "#errors";
import type { ObjectStore } from "../snapshots/index.ts";
import { decodeFile, encodeFile, getObject, KEYS_KEY, keysSchema } from "./backup-format.ts";

export const KEY_DOCUMENT = "schema/keys";

export class KeyCopy {
  readonly #store: ObjectStore;
  readonly #metadata: Pick<Metadata, "get">;
  #savedVersion = 0;

  constructor(store: ObjectStore, metadata: Pick<Metadata, "get">) {
    this.#store = store;
    this.#metadata = metadata;
  }

  /**
   * Resolves with whether the cluster has keys, once the store has them.
   *
   * @param isChecked looks at the store even if this node has written them
   */
  async save(isChecked = false): Promise<boolean> {
    const document = await this.#metadata.get(KEY_DOCUMENT);
    if (document === undefined) return false;
    const { version: documentVersion, contents } = document;
    if (!isChecked && documentVersion <= this.#savedVersion) return true;
    const before = await getObject(this.#store, KEYS_KEY);
    if (before === undefined || versionIn(before.bytes) < documentVersion) {
      const file = { documentVersion, base64: Buffer.from(contents).toString("base64") };
      await this.#store.put(KEYS_KEY, encodeFile(file), { replaces: { version: before?.version } });
    }
    this.#savedVersion = documentVersion;
    return true;
  }
}

function versionIn(bytes: Uint8Array): number {
  try {
    return decodeFile(bytes, KEYS_KEY, keysSchema).documentVersion;
  } catch (error) {
    if (hasCode(error, "BACKUP_DAMAGED")) return 0;
    throw error;
  }
}
