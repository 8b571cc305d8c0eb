import { decode, encode, message, repeated, string } from "#base/wire-codec";
import { splitServiceInstanceKey } from "#core/model/index";
import type { KeyValueReader, WriteBatch } from "#engine";
import { scopeListKey } from "../keys.ts";
import type { RowWriteListener, WrittenRow } from "../tables/row-table.ts";
import type { StoredTable } from "../tables/table-registry.ts";
import type { InstanceMetadata } from "./row-formats.ts";

/** Maximum of remembered scopes. */
const SCOPES_MAX = 1_000;

/**
 * The codec of the row that lists a partition's scopes. That row is stored beside the tables, and
 * is no part of the replicated state.
 */
const scopesCodec = message<{ readonly scopes: readonly string[] }>({
  scopes: repeated(1, string),
});

/**
 * Lists the scopes that a partition's objects and workflows use, so that a search for a key across
 * all scopes can try each. The list is built lazily: the first search reads all keys once, and the
 * result is stored.
 */
export class KnownScopes implements RowWriteListener<InstanceMetadata>, StoredTable {
  readonly #key: Uint8Array;
  #scopes: Set<string> | undefined;
  #reading: Promise<void> | undefined;
  #isComplete = false;
  #isUnwritten = false;

  constructor(partitionId: number) {
    this.#key = scopeListKey(partitionId);
  }

  /** True if the list is complete, and the engine does not have it yet. */
  get isUnwritten(): boolean {
    return this.#isUnwritten;
  }

  get isFollowing(): boolean {
    return this.#scopes !== undefined;
  }

  onWritten({ name, value }: WrittenRow<InstanceMetadata>): void {
    if (value !== undefined) this.#add(name);
  }

  /** Reads the list if an earlier process has stored it. */
  async load(reader: KeyValueReader): Promise<void> {
    const row = await reader.get(this.#key);
    if (row === undefined) return;
    this.#scopes = new Set(decode(scopesCodec, row).scopes);
    this.#reading = Promise.resolve();
    this.#isComplete = true;
  }

  /** Writes a changed list in the same batch as the instances that changed it. */
  collect(batch: WriteBatch, mayNote: boolean): void {
    if (!mayNote || !this.#isUnwritten) return;
    this.#isUnwritten = false;
    batch.put(this.#key, encode(scopesCodec, { scopes: [...(this.#scopes ?? [])] }));
  }

  /**
   * Returns all scopes, or undefined if there are too many to remember.
   * @param instances flushes the store, and lists all stored instances
   */
  async read(instances: () => AsyncIterable<string>): Promise<ReadonlySet<string> | undefined> {
    this.#scopes ??= new Set();
    this.#reading ??= this.#readAll(instances()).catch((error: unknown) => {
      this.#reading = undefined;
      throw error;
    });
    await this.#reading;
    return this.#scopes.size > SCOPES_MAX ? undefined : this.#scopes;
  }

  async #readAll(instances: AsyncIterable<string>): Promise<void> {
    for await (const instance of instances) this.#add(instance);
    this.#isComplete = true;
    this.#isUnwritten = true;
  }

  #add(instance: string): void {
    if (instance.startsWith("/") || this.#scopes === undefined) return;
    const { scope } = splitServiceInstanceKey(instance);
    if (scope === undefined || this.#scopes.has(scope) || this.#scopes.size > SCOPES_MAX) return;
    this.#scopes.add(scope);
    this.#isUnwritten = this.#isComplete;
  }
}
