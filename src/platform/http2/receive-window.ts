/**
 * What the peer may send on a connection: returns bytes half a window at a time, and becomes larger
 * when the peer uses it up faster than the path can bring the news (delay times bandwidth).
 *
 * Bytes of a stream that is not read at the moment are lent back, up to a bound: they wait in
 * memory either way, and the other streams must not wait with them.
 */

import { DEFAULT_WINDOW_BYTES } from "./protocol.ts";

/** Windows that streams which are not read may hold before they slow down the connection. */
const LENT_WINDOWS_MAX = 4;
/** Shorter round trips never make a window too small. */
const GROWTH_ROUND_TRIP_MS_MIN = 5;

export class ReceiveWindow {
  readonly #bytesMax: number;
  readonly #lentBytesMax: number;
  #windowBytes: number;
  #remainingBytes: number;
  #uncreditedBytes = 0;
  #heldBytes = 0;
  #creditedAtMs = 0;

  /** @param bytesMax growth ends here; a window that is larger from the start stays as it is */
  constructor(windowBytes: number, bytesMax: number) {
    this.#windowBytes = Math.max(windowBytes, DEFAULT_WINDOW_BYTES);
    this.#lentBytesMax = this.#windowBytes * LENT_WINDOWS_MAX;
    this.#bytesMax = bytesMax;
    this.#remainingBytes = this.#windowBytes;
  }

  /** What the first WINDOW_UPDATE adds to the window that every connection starts with. */
  get initialIncrement(): number {
    return this.#windowBytes - DEFAULT_WINDOW_BYTES;
  }

  /** Bytes arrived. Returns false if the peer was not allowed to send them. */
  receive(bytes: number): boolean {
    this.#remainingBytes -= bytes;
    this.#uncreditedBytes += bytes;
    return this.#remainingBytes >= 0;
  }

  /** Some of them are held until their stream is read; negative when they are, or are dropped. */
  hold(bytes: number): void {
    this.#heldBytes += bytes;
  }

  /** The increment to announce now, or 0 if it can wait. */
  takeCredit(path: { readonly heardAtMs: number; readonly roundTripMs: number }): number {
    const dueBytes = this.#uncreditedBytes - Math.max(0, this.#heldBytes - this.#lentBytesMax);
    if (dueBytes * 2 < this.#windowBytes) return 0;
    const grownBytes = grownWindow(this.#windowBytes, {
      elapsedMs: path.heardAtMs - this.#creditedAtMs,
      roundTripMs: path.roundTripMs,
      bytesMax: this.#bytesMax,
    });
    const increment = dueBytes + grownBytes - this.#windowBytes;
    this.#windowBytes = grownBytes;
    this.#creditedAtMs = path.heardAtMs;
    this.#uncreditedBytes -= dueBytes;
    this.#remainingBytes += increment;
    return increment;
  }
}

/**
 * The window to use from now on, when half of the present one was used up in `elapsedMs`: twice as
 * large if that took less than a round trip, for then the peer waits for us.
 */
export function grownWindow(
  windowBytes: number,
  use: { readonly elapsedMs: number; readonly roundTripMs: number; readonly bytesMax: number },
): number {
  const isHeldBack = use.roundTripMs >= GROWTH_ROUND_TRIP_MS_MIN && use.elapsedMs < use.roundTripMs;
  return isHeldBack ? Math.max(windowBytes, Math.min(windowBytes * 2, use.bytesMax)) : windowBytes;
}
