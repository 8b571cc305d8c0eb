/**
 * Tracks streams whose response is complete while the client is still uploading the request.
 *
 * A reset tells such a client to stop. We send it a moment after the response, because curl 7 and
 * nginx drop a response that arrives together with a reset.
 */

/** Milliseconds that a client has to read its response before the stream is reset. */
const READING_MS = 500;

export class PendingUploadResets {
  readonly #sinceMs = new Map<number, number>();

  add(streamId: number, nowMs: number): void {
    this.#sinceMs.set(streamId, nowMs);
  }

  /** Forgets a stream that the client has ended. */
  delete(streamId: number): void {
    this.#sinceMs.delete(streamId);
  }

  /**
   * Removes and returns the streams to reset now: those whose client has had time to read the
   * response and, if more than `countMax` remain, the oldest.
   */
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
