import type { WatchedQueue } from "#base/watched-queue";

/** A stream that waits for memory to read a large message. */
export interface MemoryWaiter {
  /** Called when memory for the message is reserved. */
  onMemory(): void;
}

const SPARE_SHARE = 1 / 32;

/**
 * Counts the bytes that all streams of an invoker hold, against a shared limit.
 *
 * Part of the limit is a budget for large messages: those being read, and those that wait for their
 * partition's log. A stream that does not fit into that budget queues. A message larger than the
 * whole budget passes when no other is held.
 */
export class MemoryBudget implements WatchedQueue {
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

  get hasLostWakeUp(): boolean {
    const [bytes] = this.#waiting.values();
    return bytes !== undefined && this.#fits(bytes);
  }

  /** True if bytes that have not arrived yet may take memory, since little of it is in use. */
  canSpare(bytes: number): boolean {
    return this.#heldBytes + bytes <= this.#bytesMax * SPARE_SHARE;
  }

  /** Records that a holder has `bytes` more (or less, if negative) than before. */
  change(bytes: number): void {
    this.#heldBytes += bytes;
  }

  /** Reserves memory for a large message. Returns false if `waiter` has to wait for `onMemory`. */
  takeLarge(bytes: number, waiter: MemoryWaiter): boolean {
    if (this.#waiting.size > 0 || !this.#fits(bytes)) {
      this.#waiting.set(waiter, bytes);
      return false;
    }
    this.#largeBytes += bytes;
    return true;
  }

  /** Counts a message that was already received, even if that exceeds the budget. */
  holdLarge(bytes: number): void {
    this.#largeBytes += bytes;
  }

  /** Frees reserved memory, and grants it to the waiters in order. */
  releaseLarge(bytes: number): void {
    this.#largeBytes -= bytes;
    this.wake();
  }

  /** Cancels a pending reservation. Returns false if `waiter` had none. */
  withdraw(waiter: MemoryWaiter): boolean {
    const isWaiting = this.#waiting.delete(waiter);
    if (isWaiting) this.wake();
    return isWaiting;
  }

  wake(): void {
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
