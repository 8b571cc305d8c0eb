/** A stream that may have something to send. */
export interface Sender {
  /** True while it stands in the line. */
  isParked: boolean;
  /** Sends as far as windows and output allow; a sender that cannot go on parks again. */
  pump(): void;
}

/** Streams that wait for the window or the output of their connection, in order of arrival. */
export class WaitingSenders {
  #line: Sender[] = [];

  add(sender: Sender): void {
    if (sender.isParked) return;
    sender.isParked = true;
    this.#line.push(sender);
  }

  /** Lets them send, one after the other, while there is room. */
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
