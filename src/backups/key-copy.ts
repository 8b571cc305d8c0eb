/**
 * The encryption keys of the cluster. The folder has only their newest version, which all backups
 * share: a key that is destroyed is gone from every one of them.
 */
import type { Metadata } from "#cluster";
import type { ObjectStore } from "../snapshots/index.ts";
import { encodeFile, getObject, KEYS_KEY } from "./backup-format.ts";

export const KEY_DOCUMENT = "schema/keys";

export class KeyCopy {
  readonly #store: ObjectStore;
  readonly #metadata: Pick<Metadata, "get" | "getLatest">;
  #savedVersion = 0;

  constructor(store: ObjectStore, metadata: Pick<Metadata, "get" | "getLatest">) {
    this.#store = store;
    this.#metadata = metadata;
  }

  /**
   * Resolves with whether the cluster has keys, once the store has them.
   *
   * @param isChecked looks at the store even if this node has written them
   */
  async save(isChecked = false): Promise<boolean> {
    const known = await this.#metadata.get(KEY_DOCUMENT);
    if (known === undefined) return false;
    if (!isChecked && known.version === this.#savedVersion) return true;
    const before = await getObject(this.#store, KEYS_KEY);
    // Read after the copy, it is at least as new. Versions cannot tell: a recovery sets them back.
    const { version, contents } = (await this.#metadata.getLatest(KEY_DOCUMENT)) ?? known;
    const file = encodeFile({ base64: Buffer.from(contents).toString("base64") });
    if (before === undefined || Buffer.compare(before.bytes, file) !== 0) {
      await this.#store.put(KEYS_KEY, file, { replaces: { version: before?.version } });
    }
    this.#savedVersion = version;
    return true;
  }
}
