import { ServerError } from "#core/errors/index";
import type { KeyRange, KeyValueReader, KeyValueRow, ScanOptions } from "#engine";

/**
 * Reads the engine on behalf of one replica, for as long as the partition's rows belong to that
 * replica.
 *
 * When a replica leaves its node or restores an image, its rows are deleted while reads may be in
 * flight. Those reads would mistake deleted rows for rows that never existed. So a read that ends
 * after `close` rejects with `PARTITION_NOT_LEADER`, and the router tries another node.
 */
export class ReplicaReader implements KeyValueReader {
  readonly #engine: KeyValueReader;
  readonly #partitionId: number;
  #isClosed = false;

  constructor(engine: KeyValueReader, partitionId: number) {
    this.#engine = engine;
    this.#partitionId = partitionId;
  }

  /** Call this before anything else changes the rows of the partition. */
  close(): void {
    this.#isClosed = true;
  }

  /**
   * Throws if this reader is closed. After it returns, an engine snapshot taken in the same tick is
   * sure to hold this replica's rows.
   */
  requireOpen(): void {
    if (this.#isClosed) throw replicaGone(this.#partitionId);
  }

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#engine.get(key).then(this.#checked);
  }

  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#engine.getMany(keys).then(this.#checked);
  }

  scan(range: KeyRange, options?: ScanOptions): Promise<KeyValueRow[]> {
    return this.#engine.scan(range, options).then(this.#checked);
  }

  /**
   * Iterates over a key range. Only the first read checks that this reader is still open, since an
   * iterator keeps reading the state that it began with.
   */
  iterate(range: KeyRange, options?: ScanOptions): AsyncIterableIterator<KeyValueRow> {
    const rows = this.#engine.iterate(range, options)[Symbol.asyncIterator]();
    const end = async () => (await rows.return?.()) ?? { done: true as const, value: undefined };
    let hasBegun = false;
    const first = async () => {
      const result = await rows.next();
      hasBegun = true;
      if (!this.#isClosed) return result;
      await end();
      throw replicaGone(this.#partitionId);
    };
    const iterator: AsyncIterableIterator<KeyValueRow> = {
      next: () => (hasBegun ? rows.next() : first()),
      return: end,
      [Symbol.asyncIterator]: () => iterator,
    };
    return iterator;
  }

  readonly #checked = <T>(found: T): T => {
    this.requireOpen();
    return found;
  };
}

function replicaGone(partitionId: number): ServerError {
  const text = `The replica of partition ${partitionId} has left this node`;
  return new ServerError("PARTITION_NOT_LEADER", text, { details: { partitionId } });
}
