/**
 * Uploads whose response is complete, and which still arrive.
 *
 * A reset tells their clients to stop. It comes a moment later than the response: curl 7 and nginx
 * drop a response if both arrive together.
 */

/** How long a client may read its response before the stream is reset, in milliseconds. */
const READING_MS = 500;

export class UnwantedUploads {
  readonly #sinceMs = new Map<number, number>();

  add(streamId: number, nowMs: number): void {
    this.#sinceMs.set(streamId, nowMs);
  }

  /** The client has ended the stream. */
  delete(streamId: number): void {
    this.#sinceMs.delete(streamId);
  }

  /** Takes the streams that are to be reset now: old ones, and more than there may be. */
  take(nowMs: number, countMax: number): readonly number[] {
    const taken: number[] = [];
    for (const [streamId, sinceMs] of this.#sinceMs) {
      if (nowMs - sinceMs < READING_MS && this.#sinceMs.size <= countMax) break;
      this.#sinceMs.delete(streamId);
      taken.push(streamId);
    }
    return taken;
  }
}
