/**
 * Pieces of a response that arrive in separate requests, since proxies limit the size of requests.
 */

type Parts = AsyncIterator<Uint8Array>;

interface WaitingPiece {
  readonly parts: Parts;
  readonly end: () => void;
}

/**
 * The most unread pieces of one response. Handlers send one piece at a time, so any further ones
 * are leftovers of retried requests.
 */
const WAITING_MAX = 4;

/**
 * The unread pieces of one response, each of which arrives as a separate HTTP request. A piece is
 * read only when the dial-in stream refers to it.
 */
export class ResponsePieces {
  readonly #waiting = new Map<number, WaitingPiece>();

  /**
   * Stores a piece under its number, evicting the oldest if too many wait. Resolves when the piece
   * has been read or discarded.
   */
  add(number: number, parts: Parts): Promise<void> {
    for (const [other, { end }] of this.#waiting) {
      if (this.#waiting.size < WAITING_MAX) break;
      this.#waiting.delete(other);
      end();
    }
    return new Promise((end) => {
      this.#waiting.set(number, { parts, end });
    });
  }

  /**
   * Yields the parts of the piece with this number, with which the response continues.
   * @throws Error if the piece is missing, or its request breaks
   */
  async *read(number: number): AsyncGenerator<Uint8Array> {
    const piece = this.#waiting.get(number);
    if (piece === undefined) throw new Error("A piece of the response is missing");
    try {
      for (let next = await piece.parts.next(); next.done !== true; next = await piece.parts.next())
        yield next.value;
    } finally {
      this.#waiting.delete(number);
      piece.end();
    }
  }

  /** Discards all pending pieces, when the response has ended. */
  close(): void {
    for (const { end } of this.#waiting.values()) end();
    this.#waiting.clear();
  }
}
