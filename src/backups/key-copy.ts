/**
 * The encryption keys and the tokens of the cluster. The folder has only their newest version,
 * which all backups share: a destroyed key or a revoked token is gone from every one of them.
 */
import type { Metadata } from "#cluster";
import { type ObjectStore, versionsOf } from "../snapshots/index.ts";
import { encodeDocument, encodeFile, getObject, KEYS_KEY } from "./backup-format.ts";

export const KEY_DOCUMENT = "schema/keys";
const DOCUMENTS = [KEY_DOCUMENT, "access/tokens"];

export class KeyCopy {
  readonly #store: ObjectStore;
  readonly #metadata: Pick<Metadata, "get" | "getLatest">;
  #savedVersions = "";

  constructor(store: ObjectStore, metadata: Pick<Metadata, "get" | "getLatest">) {
    this.#store = store;
    this.#metadata = metadata;
  }

  /**
   * Resolves with whether the cluster has keys or tokens, once the store has them.
   *
   * @param isChecked looks at the store even if this node has written them
   */
  async save(isChecked = false): Promise<boolean> {
    const known = await this.#read("get");
    if (known.length === 0) return false;
    if (!isChecked && versionsOf(known) === this.#savedVersions) return true;
    const before = await getObject(this.#store, KEYS_KEY);
    // Read after the copy, they are as new or newer. Versions cannot tell: recoveries reset them.
    const latest = await this.#read("getLatest");
    const file = encodeFile(latest.map(encodeDocument));
    if (before === undefined || Buffer.compare(before.bytes, file) !== 0) {
      await this.#store.put(KEYS_KEY, file, { replaces: { version: before?.version } });
    }
    this.#savedVersions = versionsOf(latest);
    return true;
  }

  async #read(how: "get" | "getLatest") {
    const documents = await Promise.all(DOCUMENTS.map((name) => this.#metadata[how](name)));
    return documents.filter((document) => document !== undefined);
  }
}
