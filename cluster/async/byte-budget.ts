/**
 * A memory budget that several users share: it counts the bytes that they hold, against one limit.
 */
export class ByteBudget {
  readonly #bytesMax: number;
  #heldBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** True while more than half of the limit is held. */
  get isTight(): boolean {
    return 2 * this.#heldBytes > this.#bytesMax;
  }

  /** True while more than the limit is held. */
  get isExceeded(): boolean {
    return this.#heldBytes > this.#bytesMax;
  }

  /** Takes the bytes if they fit, and returns whether it did. */
  take(bytes: number): boolean {
    if (this.#heldBytes + bytes > this.#bytesMax) return false;
    this.#heldBytes += bytes;
    return true;
  }

  /**
   * Reserves the bytes if they fit in the budget, and returns whether it did. An empty budget
   * accepts any size, even above its limit.
   */
  takeEvenIfOversized(bytes: number): boolean {
    if (this.#heldBytes > 0) return this.take(bytes);
    this.#heldBytes += bytes;
    return true;
  }

  /** Counts bytes whether they fit or not. A negative number releases bytes. */
  hold(bytes: number): void {
    this.#heldBytes += bytes;
  }

  release(bytes: number): void {
    this.#heldBytes -= bytes;
  }
}
