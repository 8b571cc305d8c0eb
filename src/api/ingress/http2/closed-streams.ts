/** How the latest streams of a connection ended: frames that come late mean different things. */

/** Streams that are remembered; a power of two. */
const REMEMBERED = 256;

/** How a stream can end. A place has the index in two bits, and zero if it is empty. */
const ENDS = [undefined, "ended", "cancelled", "reset"] as const;

export type StreamEnd =
  /** The client had said all. */
  | "ended"
  /** The client had taken it back; Netty still sends what it had queued. */
  | "cancelled"
  /** Ended before the client had said all: what was under way is still coming. */
  | "reset";

/** What is known of a stream that is not open. */
export type ClosedStream =
  | StreamEnd
  /** The client has skipped its number. */
  | "unused"
  | "forgotten";

/** Remembers by number, in a place for each of the latest. */
export class ClosedStreams {
  readonly #places = new Uint32Array(REMEMBERED);

  /** One that was open for long does not take the place of a later one. */
  add(streamId: number, how: StreamEnd): void {
    const place = placeOf(streamId);
    const base = baseOf(streamId);
    if ((this.#places[place] as number) < base + ENDS.length) {
      this.#places[place] = base + ENDS.indexOf(how);
    }
  }

  find(streamId: number): ClosedStream {
    const found = this.#places[placeOf(streamId)] as number;
    const base = baseOf(streamId);
    if (found >= base + ENDS.length) return "forgotten";
    return ENDS[found - base] ?? "unused";
  }
}

function placeOf(streamId: number): number {
  return (streamId >>> 1) & (REMEMBERED - 1);
}

/** Numbers of clients are odd and have 31 bits, which leaves two. */
function baseOf(streamId: number): number {
  return (streamId - 1) * 2;
}
