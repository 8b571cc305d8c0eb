/** Large requests that wait for room in the log; beyond, they are refused. */
const REQUEST_BYTES_MAX = 256 * 1024 * 1024;
/** Messages to other partitions that are in memory; further ones are read when they are due. */
const OUTBOX_BYTES_MAX = 64 * 1024 * 1024;

/** Bytes of a node that wait for something, within a bound. */
export class WaitingBudget {
  readonly #bytesMax: number;
  #heldBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** More than half of it is taken. */
  get isShort(): boolean {
    return 2 * this.#heldBytes > this.#bytesMax;
  }

  /** Takes bytes if they fit; what is larger than the bound fits alone. */
  take(bytes: number): boolean {
    if (this.#heldBytes > 0 && this.#heldBytes + bytes > this.#bytesMax) return false;
    this.#heldBytes += bytes;
    return true;
  }

  /** Takes bytes that cannot wait elsewhere, whether they fit or not. */
  hold(bytes: number): void {
    this.#heldBytes += bytes;
  }

  release(bytes: number): void {
    this.#heldBytes -= bytes;
  }
}

/** What all leaders of a node share. */
export function leaderBudgets() {
  return {
    waitingRequests: new WaitingBudget(REQUEST_BYTES_MAX),
    outboxMemory: new WaitingBudget(OUTBOX_BYTES_MAX),
  };
}
