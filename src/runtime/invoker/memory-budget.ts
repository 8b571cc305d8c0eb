/** A stream in the middle of a large message. */
export interface MemoryWaiter {
  /** There is memory for the message now. */
  onMemory(): void;
}

/**
 * Bytes that all streams of an invoker hold, against a common limit, and a room within it for large
 * messages: those that are being read, and those that wait for the log of their partition. A
 * stream that finds no room in it waits for its turn. A message larger than it passes alone.
 */
export class MemoryBudget {
  readonly #bytesMax: number;
  readonly #largeBytesMax: number;
  #heldBytes = 0;
  #largeBytes = 0;
  readonly #waiting = new Map<MemoryWaiter, number>();

  constructor(bytesMax: number, largeBytesMax = bytesMax / 6) {
    this.#bytesMax = bytesMax;
    this.#largeBytesMax = largeBytesMax;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** True while more is held than allowed. */
  get isExceeded(): boolean {
    return this.#heldBytes > this.#bytesMax;
  }

  /** Records that a holder has `bytes` more (or less, if negative) than before. */
  change(bytes: number): void {
    this.#heldBytes += bytes;
  }

  /** Takes room for a large message; false if it comes later, which `waiter` is told. */
  takeLarge(bytes: number, waiter: MemoryWaiter): boolean {
    if (this.#waiting.size > 0 || !this.#fits(bytes)) {
      this.#waiting.set(waiter, bytes);
      return false;
    }
    this.#largeBytes += bytes;
    return true;
  }

  /** Counts a message that is here already, whether there is room or not. */
  holdLarge(bytes: number): void {
    this.#largeBytes += bytes;
  }

  /** Gives room back; the longest waiting are next. */
  releaseLarge(bytes: number): void {
    this.#largeBytes -= bytes;
    this.#grant();
  }

  /** Takes back a wish that was not fulfilled; false if there is none. */
  withdraw(waiter: MemoryWaiter): boolean {
    const isWaiting = this.#waiting.delete(waiter);
    if (isWaiting) this.#grant();
    return isWaiting;
  }

  #grant(): void {
    for (const [waiter, bytes] of this.#waiting) {
      if (!this.#fits(bytes)) return;
      this.#waiting.delete(waiter);
      this.#largeBytes += bytes;
      waiter.onMemory();
    }
  }

  #fits(bytes: number): boolean {
    return this.#largeBytes === 0 || this.#largeBytes + bytes <= this.#largeBytesMax;
  }
}
