/**
 * The receive window of a connection. It returns credit half a window at a time, and grows when the
 * peer uses it up faster than a WINDOW_UPDATE can arrive (the bandwidth-delay product).
 *
 * Bytes of streams that are not being read are credited too, up to a bound: they are in memory
 * anyway, and must not block the other streams.
 */

import { DEFAULT_WINDOW_BYTES } from "./protocol.ts";

/**
 * Streams that are not being read may buffer this many connection windows of data. Beyond that,
 * their bytes are no longer credited, which slows the whole connection.
 */
const LENT_WINDOWS_MAX = 4;
/** The window never grows if the round trip is shorter than this. */
const GROWTH_ROUND_TRIP_MS_MIN = 5;

export class ReceiveWindow {
  readonly #bytesMax: number;
  readonly #lentBytesMax: number;
  #windowBytes: number;
  #remainingBytes: number;
  #uncreditedBytes = 0;
  #heldBytes = 0;
  #creditedAtMs = 0;

  /** @param bytesMax the limit of growth; a window that starts larger keeps its size */
  constructor(windowBytes: number, bytesMax: number) {
    this.#windowBytes = Math.max(windowBytes, DEFAULT_WINDOW_BYTES);
    this.#lentBytesMax = this.#windowBytes * LENT_WINDOWS_MAX;
    this.#bytesMax = bytesMax;
    this.#remainingBytes = this.#windowBytes;
  }

  /**
   * The increment of the first WINDOW_UPDATE, which raises the default window to the configured
   * size.
   */
  get initialIncrement(): number {
    return this.#windowBytes - DEFAULT_WINDOW_BYTES;
  }

  /** Accounts for received bytes. Returns false if the peer has exceeded the window. */
  receive(bytes: number): boolean {
    this.#remainingBytes -= bytes;
    this.#uncreditedBytes += bytes;
    return this.#remainingBytes >= 0;
  }

  /**
   * Accounts for bytes that are buffered until their stream is read. Pass a negative number when
   * they are read or dropped.
   */
  hold(bytes: number): void {
    this.#heldBytes += bytes;
  }

  /**
   * Returns the window with which all streams together cannot reach the bound for unread bytes, or
   * undefined while few bytes are unread. At that bound, a stream that is read would get nothing
   * either, and the others may be waiting for it.
   */
  safeStreamWindowBytes(streamCount: number): number | undefined {
    const firstWindowBytes = this.#lentBytesMax / LENT_WINDOWS_MAX;
    if (this.#heldBytes <= firstWindowBytes) return undefined;
    // One window is unread, and another may be on its way. The streams share the rest.
    return Math.ceil((this.#lentBytesMax - 2 * firstWindowBytes) / streamCount);
  }

  /** The increment to announce now, or 0 if it can wait. */
  takeCredit(path: { readonly heardAtMs: number; readonly roundTripMs: number }): number {
    const dueBytes = this.#uncreditedBytes - Math.max(0, this.#heldBytes - this.#lentBytesMax);
    if (dueBytes * 2 < this.#windowBytes) return 0;
    const grownBytes = nextReceiveWindowBytes(this.#windowBytes, {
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
 * Returns the new window size, given that half of the current window was used up in `elapsedMs`.
 * The window doubles if that took less than a round trip, since the peer then waits for credit.
 */
export function nextReceiveWindowBytes(
  windowBytes: number,
  use: { readonly elapsedMs: number; readonly roundTripMs: number; readonly bytesMax: number },
): number {
  const isHeldBack = use.roundTripMs >= GROWTH_ROUND_TRIP_MS_MIN && use.elapsedMs < use.roundTripMs;
  return isHeldBack ? Math.max(windowBytes, Math.min(windowBytes * 2, use.bytesMax)) : windowBytes;
}
