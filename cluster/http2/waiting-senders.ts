/** A stream that may have something to send. */
export interface StreamSender {
  /** True while the stream is queued in `WaitingSenders`. */
  isParked: boolean;
  /**
   * Sends as much as the flow-control windows and the output buffer allow. A blocked stream adds
   * itself to `WaitingSenders` again.
   */
  pump(): void;
}

/** A FIFO queue of streams that wait for their connection's send window or output buffer. */
export class WaitingSenders {
  #queue: StreamSender[] = [];

  add(sender: StreamSender): void {
    if (sender.isParked) return;
    sender.isParked = true;
    this.#queue.push(sender);
  }

  /** Lets the queued streams send, in order, while the connection has capacity. */
  release(hasCapacity: () => boolean): void {
    if (this.#queue.length === 0) return;
    const queue = this.#queue;
    this.#queue = [];
    for (const [index, sender] of queue.entries()) {
      if (!hasCapacity()) {
        this.#queue = [...queue.slice(index), ...this.#queue];
        return;
      }
      sender.isParked = false;
      sender.pump();
    }
  }

  clear(): void {
    this.#queue = [];
  }
}
