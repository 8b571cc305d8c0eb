/** Pieces of a response that come in requests of their own, since proxies bound requests. */

type Parts = AsyncIterator<Uint8Array>;

interface WaitingPiece {
  readonly parts: Parts;
  readonly end: () => void;
}

/** Handlers have one under way; others are of tries whose answer was lost. */
const WAITING_MAX = 4;

/** Those of one response. Nothing is read of a piece before its turn has come. */
export class ResponsePieces {
  readonly #waiting = new Map<number, WaitingPiece>();

  /** Resolves when the piece has been read, or will not be. */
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

  /** Reads the piece that the response goes on with. @throws Error if it is not complete */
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

  /** Lets go of all: the response has ended. */
  close(): void {
    for (const { end } of this.#waiting.values()) end();
    this.#waiting.clear();
  }
}
