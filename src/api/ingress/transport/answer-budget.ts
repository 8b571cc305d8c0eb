/**
 * Bytes of answers that clients have not read yet, over all connections together.
 *
 * A client that stops reading keeps its answer in memory. That is borne while there is room. When
 * it gets tight, answers that stand still are given up; when there is none, requests are refused.
 */
export class AnswerBudget {
  readonly #bytesMax: number;
  #heldBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** Answers that are not read have to go. */
  get isTight(): boolean {
    return this.#heldBytes > this.#bytesMax / 2;
  }

  /** Nothing that makes further answers should begin. */
  get isFull(): boolean {
    return this.#heldBytes > this.#bytesMax;
  }

  /** Says that more, or with a negative number less, waits to be read. */
  add(bytes: number): void {
    this.#heldBytes += bytes;
  }
}
