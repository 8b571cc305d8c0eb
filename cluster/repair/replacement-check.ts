import type { KeyValueEngine } from "#engine";
import { readRows, type StoredReplica } from "./replace-store.ts";

export interface ReplacementCheckOptions {
  /** It is undefined if the store cannot be opened. */
  readonly engine: KeyValueEngine | undefined;
  readonly signal: AbortSignal | undefined;
  isAlive(nodeId: number): boolean;
  /** Returns another node that has just read a whole image for a replica, if there is one. */
  findSource(replica: StoredReplica): Promise<number | undefined>;
}

/**
 * Finds out whether a node can replace its damaged store without losing anything. It reads the
 * store, and has another node read each replica that is unreadable here.
 */
export class ReplacementCheck {
  readonly #parts: ReplacementCheckOptions;
  readonly #readable = new Set<number>();
  /** By unreadable group, the node that has read it and has been alive since. */
  readonly #sources = new Map<number, number>();

  constructor(parts: ReplacementCheckOptions) {
    this.#parts = parts;
  }

  /** The groups that other nodes can send. */
  get coveredGroups(): readonly number[] {
    return [...this.#sources.keys()];
  }

  /**
   * Returns a replica that neither this node nor another can read, or `undefined` if the store may
   * be replaced now. The next call reads that replica again, since its error may pass.
   */
  async findNeeded(replicas: readonly StoredReplica[]): Promise<StoredReplica | undefined> {
    const { engine, signal, isAlive, findSource } = this.#parts;
    for (const replica of replicas) {
      const { group, keys, isOnlyCopy } = replica;
      signal?.throwIfAborted();
      const known = this.#sources.get(group);
      if (this.#readable.has(group) || (known !== undefined && isAlive(known))) continue;
      this.#sources.delete(group);
      if (engine !== undefined && (await readRows(engine, keys, { signal }))) {
        this.#readable.add(group);
        continue;
      }
      const source = isOnlyCopy ? undefined : await findSource(replica);
      if (source === undefined) return replica;
      this.#sources.set(group, source);
    }
    return undefined;
  }
}
