/** Number of digests that a replica keeps for comparison. */
const KEPT_MAX = 4;
/** Most comparisons that may wait for an index that this replica has not reached. */
const WAITING_MAX = 8;

interface Waiting<Digest> {
  readonly index: number;
  readonly resolve: (digest: Promise<Digest | undefined> | Digest | undefined) => void;
}

/** The digests of one replica's states, by log index. */
export class DigestHistory<Digest> {
  readonly #digests = new Map<number, Promise<Digest | undefined>>();
  #waiting: Waiting<Digest>[] = [];
  #passedIndex = 0;

  /**
   * Records this replica's digest at a log index, and resolves the comparisons that wait for it.
   *
   * @param digest may still be pending; never rejects, and gives undefined if the digest was
   *   skipped or failed
   */
  note(index: number, digest: Promise<Digest | undefined>): void {
    this.#passedIndex = index;
    this.#digests.set(index, digest);
    for (const old of this.#digests.keys()) {
      if (this.#digests.size <= KEPT_MAX) break;
      this.#digests.delete(old);
    }
    const due = this.#waiting.filter((waiting) => waiting.index <= index);
    this.#waiting = this.#waiting.filter((waiting) => waiting.index > index);
    for (const waiting of due) waiting.resolve(this.#find(waiting.index));
  }

  /**
   * Resolves with the digest at an index once this replica reaches it, or with undefined if there
   * is no digest.
   */
  find(index: number): Promise<Digest | undefined> {
    if (index <= this.#passedIndex) return Promise.resolve(this.#find(index));
    return new Promise((resolve) => {
      this.#waiting.push({ index, resolve });
      if (this.#waiting.length > WAITING_MAX) this.#waiting.shift()?.resolve(undefined);
    });
  }

  /** Resolves all waiting comparisons with undefined, and lets no later comparison wait. */
  close(): void {
    for (const { resolve } of this.#waiting) resolve(undefined);
    this.#waiting = [];
    this.#passedIndex = Number.POSITIVE_INFINITY;
  }

  #find(index: number): Promise<Digest | undefined> | undefined {
    return this.#digests.get(index);
  }
}
