import type { ByteBudget } from "#async/byte-budget";
import { ByteGatherer } from "#base/byte-gatherer";
import { BodyError, type BodyErrorReason } from "./server-exchange.ts";

export interface BodyLimits {
  /** Largest request body; a larger one is refused while it is read. */
  readonly requestBytesMax: number;
  /**
   * The budget for all bodies that are being received. A body that does not fit is refused as
   * overload.
   */
  readonly budget: ByteBudget;
  /** Returns the budget for a request of HTTP/2, if some targets have another one. */
  readonly budgetOf?: (target: string) => ByteBudget;
}

/**
 * Gathers the chunks of a body up to a limit and hands it out once.
 *
 * Chunks beyond the limits are dropped, so that memory stays bounded whatever clients send.
 */
export class BodyCollector {
  readonly #budget: ByteBudget;
  readonly #gathered = new ByteGatherer();
  #bytesMax: number;
  #complete = false;
  #failure: BodyErrorReason | undefined;
  #waiter: PromiseWithResolvers<Uint8Array> | undefined;
  /**
   * True if the body is read in parts. Flow control then bounds the buffered bytes, so the body may
   * have any length.
   */
  #isReadInParts = false;
  /** Wakes the consumer of `parts` that is waiting for more data. */
  #onPart: (() => void) | undefined;

  constructor(limits: BodyLimits, budget = limits.budget) {
    this.#budget = budget;
    this.#bytesMax = limits.requestBytesMax;
  }

  /** True once the body is complete or has failed. */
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
    if (!this.#budget.take(chunk.length)) {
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

  /** Marks the body as failed. Has no effect if it is already complete or has failed. */
  fail(reason: BodyErrorReason): void {
    if (this.settled) return;
    this.#failure = reason;
    this.#release();
    this.#waiter?.reject(new BodyError(reason, this.#bytesMax));
    this.#onPart?.();
  }

  /** Drops the buffered bytes and all later chunks, because the body will not be read. */
  discard(): void {
    if (this.settled) this.#release();
    else this.fail("aborted");
  }

  /** Returns the body, synchronously if it is complete. Call it only once. */
  read(bytesMax = this.#bytesMax): Uint8Array | Promise<Uint8Array> {
    this.#bytesMax = Math.min(this.#bytesMax, bytesMax);
    if (this.#gathered.byteCount > bytesMax) {
      this.#complete = false;
      this.fail("too-large");
    }
    if (this.#complete) return this.#take();
    if (this.#failure !== undefined)
      return Promise.reject(new BodyError(this.#failure, this.#bytesMax));
    this.#waiter = Promise.withResolvers<Uint8Array>();
    return this.#waiter.promise;
  }

  /**
   * Yields the body in parts as it arrives. Use it instead of `read`.
   *
   * @param onTaken called whenever the buffer has been emptied, so that more data may be sent
   */
  parts(onTaken: () => void): AsyncGenerator<Uint8Array> {
    this.#isReadInParts = true;
    return this.#takeParts(onTaken);
  }

  async *#takeParts(onTaken: () => void): AsyncGenerator<Uint8Array> {
    for (;;) {
      if (this.#gathered.byteCount > 0) {
        this.#budget.release(this.#gathered.byteCount);
        const parts = this.#gathered.takeParts();
        onTaken();
        for (const part of parts) yield part;
      } else if (this.#complete) {
        return;
      } else if (this.#failure !== undefined) {
        throw new BodyError(this.#failure, this.#bytesMax);
      } else {
        await new Promise<void>((resolve) => {
          this.#onPart = resolve;
        });
      }
    }
  }

  #take(): Uint8Array {
    this.#budget.release(this.#gathered.byteCount);
    return this.#gathered.take();
  }

  #release(): void {
    this.#budget.release(this.#gathered.byteCount);
    this.#gathered.clear();
  }
}
