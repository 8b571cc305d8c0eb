/**
 * Reads the messages from a dialled-in handler, including heartbeats that arrive before the node
 * has a request for it.
 */

/**
 * An empty part is a heartbeat. Proxies close idle streams, usually after a minute, so handlers
 * send heartbeats periodically, and the node echoes each.
 */
const HEARTBEAT = new Uint8Array(0);

export function isHeartbeat(part: Uint8Array): boolean {
  return part.length === 0;
}

/**
 * Echoes heartbeats while the stream is idle, and keeps any other part for the response's reader.
 */
export class ResponsePartReader {
  readonly #answers: AsyncIterator<Uint8Array>;
  /** Total bytes that `next` has returned. */
  receivedBytes = 0;
  #next: Promise<IteratorResult<Uint8Array>> | undefined;

  constructor(answers: AsyncIterator<Uint8Array>) {
    this.#answers = answers;
  }

  /**
   * Yields an echo for each heartbeat, until `taken` settles or the handler sends any other
   * message.
   */
  async *echoBeatsUntil(taken: Promise<unknown>): AsyncGenerator<Uint8Array> {
    const isOver = taken.then(() => false);
    while (await Promise.race([isOver, this.#isBeatNext()])) {
      this.#next = undefined;
      yield HEARTBEAT;
    }
  }

  async next(): Promise<IteratorResult<Uint8Array>> {
    const next = await (this.#next ?? this.#answers.next());
    this.#next = undefined;
    if (next.done !== true) this.receivedBytes += next.value.length;
    return next;
  }

  /**
   * Peeks whether the next message is a heartbeat. Ignores read errors, since the caller of `next`
   * gets them.
   */
  async #isBeatNext(): Promise<boolean> {
    this.#next ??= this.#answers.next();
    const next = await this.#next.catch(() => undefined);
    return next !== undefined && next.done !== true && isHeartbeat(next.value);
  }
}
