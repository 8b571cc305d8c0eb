const [QUOTE, BACKSLASH, OPENS, CLOSES] = Buffer.from('"\\{}');

/** Extracts the rows from a streamed `{"rows":[{…},{…}]}`, and buffers only the current row. */
export class JsonRowSplitter {
  readonly #onRow: (json: Buffer) => void;
  /** Parts of the current row that arrived in earlier chunks. */
  #parts: Buffer[] = [];
  #depth = 0;
  #isInText = false;
  #isEscaped = false;
  #isWhole = false;

  constructor(onRow: (json: Buffer) => void) {
    this.#onRow = onRow;
  }

  /** Whether the end of the response has arrived. */
  get isWhole(): boolean {
    return this.#isWhole;
  }

  add(piece: Buffer): void {
    let start = 0;
    for (let at = 0; at < piece.length; at++) {
      const byte = piece[at];
      if (this.#isInText) {
        this.#isInText = this.#isEscaped || byte !== QUOTE;
        this.#isEscaped = !this.#isEscaped && byte === BACKSLASH;
      } else if (byte === QUOTE) {
        this.#isInText = true;
      } else if (byte === OPENS) {
        if (++this.#depth === 2) start = at;
      } else if (byte === CLOSES) {
        this.#close(piece.subarray(start, at + 1));
      }
    }
    if (this.#depth >= 2) this.#parts.push(piece.subarray(start));
  }

  #close(last: Buffer): void {
    this.#isWhole = --this.#depth === 0;
    if (this.#depth !== 1) return;
    this.#onRow(Buffer.concat([...this.#parts, last]));
    this.#parts = [];
  }
}
