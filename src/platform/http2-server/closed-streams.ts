/**
 * Remembers how the recent streams of a connection ended, since that decides how a late frame is
 * handled.
 */

/** The number of streams that are remembered. It must be a power of two. */
const REMEMBERED = 256;

/**
 * The ways in which a stream can end. `ClosedStreams` stores an index into this list in two bits,
 * where 0 marks an empty slot.
 */
const ENDS = [undefined, "ended", "cancelled", "reset"] as const;

export type StreamEndReason =
  /** The client had sent its whole request. */
  | "ended"
  /**
   * The client reset the stream. Frames may still follow, since Netty clients send those that they
   * had queued.
   */
  | "cancelled"
  /**
   * The server ended the stream before the request was complete, so frames in flight still arrive.
   */
  | "reset";

/** The state of a stream that is not open. */
export type ClosedStreamState =
  | StreamEndReason
  /** The client skipped this stream id. */
  | "unused"
  | "forgotten";

/** A ring of slots, indexed by stream id, that records how the most recent streams ended. */
export class ClosedStreams {
  readonly #slots = new Uint32Array(REMEMBERED);

  /**
   * Records how a stream ended, unless a newer stream already occupies its slot in the ring buffer.
   */
  add(streamId: number, how: StreamEndReason): void {
    const slot = slotOf(streamId);
    const base = baseOf(streamId);
    if ((this.#slots[slot] as number) < base + ENDS.length) {
      this.#slots[slot] = base + ENDS.indexOf(how);
    }
  }

  find(streamId: number): ClosedStreamState {
    const found = this.#slots[slotOf(streamId)] as number;
    const base = baseOf(streamId);
    if (found >= base + ENDS.length) return "forgotten";
    return ENDS[found - base] ?? "unused";
  }
}

function slotOf(streamId: number): number {
  return (streamId >>> 1) & (REMEMBERED - 1);
}

/**
 * Packs a stream id into 32 bits with the low two bits free for how the stream ended. This fits
 * because client ids are odd and have 31 bits.
 */
function baseOf(streamId: number): number {
  return (streamId - 1) * 2;
}
