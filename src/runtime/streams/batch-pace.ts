import type { Clock, ScheduledCall, Scheduler } from "#base/clock";

/** A stream counts as active if it was written in the previous window. */
const WINDOW_MS = 200;
/** With fewer active streams, waiting would save little. */
const ACTIVE_STREAMS_MIN = 16;
const GATHER_MS = 10;

export interface StreamBatchPacerOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  defer(run: () => void): void;
}

/**
 * Schedules the batches of a node's write queues. A log write costs more than several appends, so
 * while many streams are active, all queues wait briefly and then share one log write.
 *
 * The wait ends early when there is a write for every second stream. So it does not slow down
 * producers that send each append as soon as the last one is confirmed.
 */
export class StreamBatchPacer {
  readonly #options: StreamBatchPacerOptions;
  readonly #gathered: (() => void)[] = [];
  readonly #streamsInWindow = new Set<string>();
  #windowEndMs = 0;
  #activeCount = 0;
  /** The number of writes since the queues last sent together. */
  #writeCount = 0;
  #timer: ScheduledCall | undefined;
  #isDeferred = false;

  constructor(options: StreamBatchPacerOptions) {
    this.#options = options;
  }

  /** Counts a write. Call it before the write enters its queue. */
  noteWrite(streamId: string): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs >= this.#windowEndMs) {
      this.#activeCount = nowMs < this.#windowEndMs + WINDOW_MS ? this.#streamsInWindow.size : 0;
      this.#streamsInWindow.clear();
      this.#windowEndMs = nowMs + WINDOW_MS;
    }
    this.#streamsInWindow.add(streamId);
    this.#writeCount++;
    if (this.#gathered.length > 0 && !this.#isWorthWaiting) this.#sendAfterInput();
  }

  /** Runs a queue's `send` when the next batches are due. */
  readonly schedule = (send: () => void): void => {
    this.#gathered.push(send);
    if (!this.#isWorthWaiting) this.#sendAfterInput();
    else this.#timer ??= this.#options.scheduler.after(GATHER_MS, this.#sendAll);
  };

  get #isWorthWaiting(): boolean {
    return this.#activeCount >= ACTIVE_STREAMS_MIN && 2 * this.#writeCount < this.#activeCount;
  }

  /** Sends once the input of this turn is handled, which may add further writes. */
  #sendAfterInput(): void {
    if (!this.#isDeferred) this.#options.defer(this.#sendAll);
    this.#isDeferred = true;
  }

  readonly #sendAll = (): void => {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#isDeferred = false;
    this.#writeCount = 0;
    for (const send of this.#gathered.splice(0)) send();
  };
}
