import { decode, encode, message, repeated, string } from "#base/wire-codec";
import type { WriteBatch } from "#engine";
import type { InstanceFacts } from "./formats.ts";
import { splitInstance } from "./keys.ts";
import type { RowFollower, WrittenRow } from "./row-table.ts";

/** More scopes are not remembered. */
const SCOPES_MAX = 1_000;

/** Beside the tables, and no part of the state. */
const scopesCodec = message<{ readonly scopes: readonly string[] }>({
  scopes: repeated(1, string),
});

/**
 * Scopes of the keyed instances of a partition: who looks for a key whatever its scope has to look
 * in each. Costs nothing until the first question, which reads all keys once; then they are stored.
 */
export class KnownScopes implements RowFollower<InstanceFacts> {
  #scopes: Set<string> | undefined;
  #reading: Promise<void> | undefined;
  #isComplete = false;
  #isUnwritten = false;

  /** All are known, and not stored so. */
  get isUnwritten(): boolean {
    return this.#isUnwritten;
  }

  get isFollowing(): boolean {
    return this.#scopes !== undefined;
  }

  onWritten({ name, value }: WrittenRow<InstanceFacts>): void {
    if (value !== undefined) this.#add(name);
  }

  /** Goes on from what was stored. */
  restore(row: Uint8Array): void {
    this.#scopes = new Set(decode(scopesCodec, row).scopes);
    this.#reading = Promise.resolve();
    this.#isComplete = true;
  }

  /** Adds them to the batch with the rows that they are from, if there are others than before. */
  collect(batch: WriteBatch, key: Uint8Array): void {
    if (!this.#isUnwritten) return;
    this.#isUnwritten = false;
    batch.put(key, encode(scopesCodec, { scopes: [...(this.#scopes ?? [])] }));
  }

  /**
   * Undefined if there are too many to remember.
   *
   * @param instances all that are stored, after writing what is applied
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
    const { scope } = splitInstance(instance);
    if (scope === undefined || this.#scopes.has(scope) || this.#scopes.size > SCOPES_MAX) return;
    this.#scopes.add(scope);
    this.#isUnwritten = this.#isComplete;
  }
}
