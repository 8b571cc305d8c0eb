/** What handlers send over a stream before the node has a request for them. */

/**
 * An empty part: a sign of life. Proxies cut off streams on which nothing moves, usually after a
 * minute, so handlers send one now and then, and the node sends each of them back.
 */
const BEAT = new Uint8Array(0);

export function isBeat(part: Uint8Array): boolean {
  return part.length === 0;
}

/** Answers beats while the stream waits, and keeps whatever else comes for the request. */
export class WaitingAnswers {
  readonly #answers: AsyncIterator<Uint8Array>;
  /** What has arrived of all answers. */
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
      yield BEAT;
    }
  }

  async next(): Promise<IteratorResult<Uint8Array>> {
    const next = await (this.#next ?? this.#answers.next());
    this.#next = undefined;
    if (next.done !== true) this.receivedBytes += next.value.length;
    return next;
  }

  /** The reader of the answer gets the failure. */
  async #isBeatNext(): Promise<boolean> {
    this.#next ??= this.#answers.next();
    const next = await this.#next.catch(() => undefined);
    return next !== undefined && next.done !== true && isBeat(next.value);
  }
}
