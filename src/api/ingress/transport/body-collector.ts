import type { ByteBudget } from "#async/byte-budget";
import { ByteGatherer } from "#base/byte-gatherer";
import { BodyError, type BodyErrorReason } from "#platform/listener/server-exchange";

export interface BodyLimits {
  /** Largest request body; a larger one is refused while it is read. */
  readonly requestBytesMax: number;
  /** All bodies that are arriving; what does not fit is refused as overload. */
  readonly budget: ByteBudget;
}

/**
 * Gathers the chunks of a body up to a limit and hands it out once.
 *
 * Chunks beyond the limits are dropped, so that memory stays bounded whatever clients send.
 */
export class BodyCollector {
  readonly #limits: BodyLimits;
  readonly #gathered = new ByteGatherer();
  #bytesMax: number;
  #complete = false;
  #failure: BodyErrorReason | undefined;
  #waiter: PromiseWithResolvers<Uint8Array> | undefined;
  /** Then the window of the client bounds what is here, and the body may have any length. */
  #isReadInParts = false;
  /** The reader of the body in parts waits for more. */
  #onPart: (() => void) | undefined;

  constructor(limits: BodyLimits) {
    this.#limits = limits;
    this.#bytesMax = limits.requestBytesMax;
  }

  /** True once nothing more is expected. */
  get settled(): boolean {
    return this.#complete || this.#failure !== undefined;
  }

  /** Adds a chunk, which must not change afterwards. False if a limit is exceeded. */
  add(chunk: Uint8Array): boolean {
    if (this.settled) return this.#failure === undefined;
    const bytes = this.#gathered.byteCount + chunk.length;
    if (bytes > this.#bytesMax && !this.#isReadInParts) {
      this.fail("too-large");
      return false;
    }
    if (!this.#limits.budget.take(chunk.length)) {
      this.fail("overloaded");
      return false;
    }
    this.#gathered.add(chunk);
    this.#onPart?.();
    return true;
  }

  end(): void {
    if (this.settled) return;
    this.#complete = true;
    this.#waiter?.resolve(this.#take());
    this.#onPart?.();
  }

  /** The body will never be complete; a later failure changes nothing. */
  fail(reason: BodyErrorReason): void {
    if (this.settled) return;
    this.#failure = reason;
    this.#release();
    this.#waiter?.reject(new BodyError(reason));
    this.#onPart?.();
  }

  /** The body will not be read: what is here is dropped, and so is what still comes. */
  discard(): void {
    if (this.settled) this.#release();
    else this.fail("aborted");
  }

  /** The body, at once if it is complete; to be called once. */
  read(bytesMax = this.#bytesMax): Uint8Array | Promise<Uint8Array> {
    this.#bytesMax = Math.min(this.#bytesMax, bytesMax);
    if (this.#gathered.byteCount > bytesMax) {
      this.#complete = false;
      this.fail("too-large");
    }
    if (this.#complete) return this.#take();
    if (this.#failure !== undefined) return Promise.reject(new BodyError(this.#failure));
    this.#waiter = Promise.withResolvers<Uint8Array>();
    return this.#waiter.promise;
  }

  /**
   * The body as it arrives, in place of `read`.
   *
   * @param onTaken called whenever nothing is left here, so that more may come
   */
  parts(onTaken: () => void): AsyncGenerator<Uint8Array> {
    this.#isReadInParts = true;
    return this.#takeParts(onTaken);
  }

  async *#takeParts(onTaken: () => void): AsyncGenerator<Uint8Array> {
    for (;;) {
      if (this.#gathered.byteCount > 0) {
        const part = this.#take();
        onTaken();
        yield part;
      } else if (this.#complete) {
        return;
      } else if (this.#failure !== undefined) {
        throw new BodyError(this.#failure);
      } else {
        await new Promise<void>((resolve) => {
          this.#onPart = resolve;
        });
      }
    }
  }

  #take(): Uint8Array {
    this.#limits.budget.release(this.#gathered.byteCount);
    return this.#gathered.take();
  }

  #release(): void {
    this.#limits.budget.release(this.#gathered.byteCount);
    this.#gathered.clear();
  }
}
