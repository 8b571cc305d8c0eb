import { createCipheriv, generateKeySync } from "node:crypto";

const NONCE = new Uint8Array(12);
const FRAMES_MAX = 4_096;

/** The position of a frame, counted in all bytes that the ring has ever passed. */
interface Extent {
  readonly start: number;
  readonly length: number;
}

/**
 * Keeps the newest zstd frames, by a hash of what they decompress to. A payload passes through the
 * log, a journal and perhaps the state, and this lets all of them use the frame of the leader.
 *
 * The frames are in one ring buffer, so they leave no garbage.
 */
export class FrameCache {
  readonly #ring: Uint8Array;
  readonly #key = generateKeySync("aes", { length: 128 });
  /** Lists the frames from the oldest to the newest. */
  readonly #extents = new Map<string, Extent>();
  #end = 0;

  constructor(bytes: number) {
    this.#ring = new Uint8Array(bytes);
  }

  /**
   * Returns the GMAC of the bytes, which is several times faster than SHA-256. Its key and results
   * never leave the process, so two different blocks of 1 MiB collide with a chance below 2^-111,
   * whoever has chosen them.
   */
  hashOf(plain: Uint8Array): string {
    const mac = createCipheriv("aes-128-gcm", this.#key, NONCE).setAAD(plain);
    mac.final();
    return mac.getAuthTag().toString("latin1");
  }

  /** Returns a view that is valid until the next `add`. */
  get(hash: string): Uint8Array | undefined {
    const extent = this.#extents.get(hash);
    if (extent === undefined) return undefined;
    const offset = extent.start % this.#ring.length;
    return this.#ring.subarray(offset, offset + extent.length);
  }

  /** Copies a frame into the ring, unless it is there already. */
  add(hash: string, frame: Uint8Array): void {
    if (this.#extents.has(hash)) return;
    const capacity = this.#ring.length;
    const rest = capacity - (this.#end % capacity);
    const start = frame.length > rest ? this.#end + rest : this.#end;
    this.#end = start + frame.length;
    for (const [oldest, extent] of this.#extents) {
      if (extent.start >= this.#end - capacity && this.#extents.size < FRAMES_MAX) break;
      this.#extents.delete(oldest);
    }
    this.#ring.set(frame, start % capacity);
    this.#extents.set(hash, { start, length: frame.length });
  }
}
