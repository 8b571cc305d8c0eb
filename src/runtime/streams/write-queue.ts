import { hasCode, ServerError } from "#core/errors/index";
import { type AddressedStreamWrite, type StreamOutcome, streamBytesOf } from "#core/model/index";

/** The most writes and bytes in one log record. A single append may exceed the byte limit. */
const BATCH_WRITES_MAX = 512;
const BATCH_BYTES_MAX = 256 * 1024;

interface Waiting {
  readonly write: AddressedStreamWrite;
  readonly resolve: (outcome: StreamOutcome) => void;
  readonly reject: (error: unknown) => void;
}

export interface StreamWriteQueueOptions {
  /** Runs the callback when the next batch is due, and never in the same call. */
  defer(run: () => void): void;
  /** Sends a batch to the leader to be applied. Batches are numbered from 1. */
  send(number: number, writes: readonly AddressedStreamWrite[]): Promise<readonly StreamOutcome[]>;
}

/**
 * Batches the stream writes from one node to one partition. Only one batch is in flight at a time,
 * and writes that arrive meanwhile form the next batch. This keeps the writes in order, and a busy
 * partition gets few log records.
 */
export class StreamWriteQueue {
  readonly #options: StreamWriteQueueOptions;
  #waiting: Waiting[] = [];
  #number = 0;
  #isBusy = false;

  constructor(options: StreamWriteQueueOptions) {
    this.#options = options;
  }

  write(write: AddressedStreamWrite): Promise<StreamOutcome> {
    const { promise, resolve, reject } = Promise.withResolvers<StreamOutcome>();
    this.#waiting.push({ write, resolve, reject });
    if (!this.#isBusy) this.#sendSoon();
    return promise;
  }

  #sendSoon(): void {
    this.#isBusy = true;
    this.#options.defer(() => void this.#send());
  }

  async #send(): Promise<void> {
    const batch = this.#takeBatch();
    try {
      const writes = batch.map(({ write }) => write);
      const outcomes = await this.#options.send(++this.#number, writes);
      for (const [i, { resolve, reject }] of batch.entries()) {
        const outcome = outcomes[i];
        if (outcome !== undefined) resolve(outcome);
        else reject(new ServerError("INTERNAL", "A leader has left a write to a stream out"));
      }
    } catch (error) {
      // If the partition is unavailable, fail the queued writes too, since each batch would wait
      // for the same timeout.
      const others = hasCode(error, "PARTITION_UNAVAILABLE") ? this.#waiting.splice(0) : [];
      for (const { reject } of [...batch, ...others]) reject(error);
    }
    this.#isBusy = false;
    if (this.#waiting.length > 0) this.#sendSoon();
  }

  #takeBatch(): readonly Waiting[] {
    let [count, bytes] = [0, 0];
    for (const { write } of this.#waiting) {
      bytes += streamBytesOf(write.write);
      if (count === BATCH_WRITES_MAX || (count > 0 && bytes > BATCH_BYTES_MAX)) break;
      count++;
    }
    return this.#waiting.splice(0, count);
  }
}
