import type { ObjectEntry, ObjectStore, PutOptions, StoredObject } from "./object-store.ts";

/**
 * A view of the objects below one folder of another store. Closing the view leaves that store open.
 */
export class PrefixedStore implements ObjectStore {
  readonly location: string;
  readonly isSimulated: boolean;
  readonly #store: ObjectStore;
  readonly #prefix: string;

  /** @param folder such as `a/b`, without slashes around */
  constructor(store: ObjectStore, folder: string) {
    this.#store = store;
    this.isSimulated = store.isSimulated === true;
    this.#prefix = `${folder}/`;
    this.location = `${store.location.replace(/\/$/, "")}/${folder}`;
  }

  put(key: string, bytes: Uint8Array, options?: PutOptions): Promise<string> {
    return this.#store.put(this.#prefix + key, bytes, options);
  }

  get(key: string, bytesMax: number): Promise<StoredObject | undefined> {
    return this.#store.get(this.#prefix + key, bytesMax);
  }

  async list(prefix: string): Promise<readonly ObjectEntry[]> {
    const entries = await this.#store.list(this.#prefix + prefix);
    return entries.map(({ key, bytes }) => ({ key: key.slice(this.#prefix.length), bytes }));
  }

  listFolders(folder: string): Promise<readonly string[]> {
    return this.#store.listFolders(this.#prefix + folder);
  }

  delete(key: string): Promise<void> {
    return this.#store.delete(this.#prefix + key);
  }

  close(): void {
    // The underlying store owns all resources.
  }
}
