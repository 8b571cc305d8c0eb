/** Handles the parts that handlers send on a stream before the node has a request for them. */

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

  /** Ends once `taken` is settled, or the handlers send anything else. */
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

  /** Ignores errors, since the caller of `next` gets them. */
  async #isBeatNext(): Promise<boolean> {
    this.#next ??= this.#answers.next();
    const next = await this.#next.catch(() => undefined);
    return next !== undefined && next.done !== true && isHeartbeat(next.value);
  }
}
