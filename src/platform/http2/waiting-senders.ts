/** A stream that may have something to send. */
export interface Sender {
  /** True while the stream is queued in `WaitingSenders`. */
  isParked: boolean;
  /**
   * Sends as much as the windows and the output buffer allow. A sender that is blocked parks itself
   * again.
   */
  pump(): void;
}

/** A FIFO queue of streams that wait for their connection's send window or output buffer. */
export class WaitingSenders {
  #line: Sender[] = [];

  add(sender: Sender): void {
    if (sender.isParked) return;
    sender.isParked = true;
    this.#line.push(sender);
  }

  /** Lets the queued streams send, in order, while the connection has capacity. */
  release(hasRoom: () => boolean): void {
    if (this.#line.length === 0) return;
    const line = this.#line;
    this.#line = [];
    for (const [index, sender] of line.entries()) {
      if (!hasRoom()) {
        this.#line = [...line.slice(index), ...this.#line];
        return;
      }
      sender.isParked = false;
      sender.pump();
    }
  }

  clear(): void {
    this.#line = [];
  }
}
