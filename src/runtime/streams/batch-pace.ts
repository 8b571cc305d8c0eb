import type { Clock, ScheduledCall, Scheduler } from "#base/clock";

/** A stream counts as active if it was written in the previous window. */
const WINDOW_MS = 200;
/** With fewer active streams, waiting would save little. */
const ACTIVE_STREAMS_MIN = 16;
const GATHER_MS = 10;
/** A wait that gathers fewer writes saves too little. */
const GATHERED_WRITES_MIN = 4;
/** A producer that writes this soon after a confirmation has been waiting for it. */
const FOLLOW_UP_MS = 2;

export interface StreamBatchPacerOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  defer(run: () => void): void;
}

/**
 * Schedules the batches of a node's write queues. A log write costs more than several appends, so
 * while many streams are active, all queues wait briefly and then share one log write.
 *
 * The wait must not slow down producers that send each append as soon as the last one is confirmed.
 * So it ends with a write of such a producer, or when there is a write for every second stream.
 */
export class StreamBatchPacer {
  readonly #options: StreamBatchPacerOptions;
  readonly #gathered: (() => void)[] = [];
  /** The streams of this window, each with the time of its last confirmation. */
  #streamsInWindow = new Map<string, number>();
  #streamsBefore = new Map<string, number>();
  #windowEndMs = 0;
  #activeCount = 0;
  /** The number of writes since the queues last sent together. */
  #writeCount = 0;
  #lastWriteAtMs = 0;
  #hasWaitingProducer = false;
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
      this.#streamsBefore = this.#streamsInWindow;
      this.#streamsInWindow = new Map();
      this.#windowEndMs = nowMs + WINDOW_MS;
    }
    const confirmedAtMs = this.#streamsInWindow.get(streamId) ?? this.#streamsBefore.get(streamId);
    if (nowMs - (confirmedAtMs ?? -Infinity) < FOLLOW_UP_MS) this.#hasWaitingProducer = true;
    this.#streamsInWindow.set(streamId, -Infinity);
    this.#writeCount++;
    this.#lastWriteAtMs = nowMs;
    if (this.#gathered.length > 0 && !this.#isWorthWaiting) this.#sendAfterInput();
  }

  /** Notes that a write has been answered. */
  noteConfirmed(streamId: string): void {
    this.#streamsInWindow.set(streamId, this.#options.clock.monotonicMs());
  }

  /** Runs a queue's `send` when the next batches are due. */
  readonly schedule = (send: () => void): void => {
    this.#gathered.push(send);
    if (!this.#isWorthWaiting) this.#sendAfterInput();
    else this.#timer ??= this.#options.scheduler.after(GATHER_MS, this.#endWait);
  };

  get #isWorthWaiting(): boolean {
    if (this.#activeCount < ACTIVE_STREAMS_MIN || this.#hasWaitingProducer) return false;
    return 2 * this.#writeCount < this.#activeCount;
  }

  /** Sends once the input of this turn is handled, which may add further writes. */
  #sendAfterInput(): void {
    if (!this.#isDeferred) this.#options.defer(this.#sendAll);
    this.#isDeferred = true;
  }

  /**
   * A wait that was in vain is the last one of its window. If no write came in its second half, all
   * producers were probably waiting for it.
   */
  readonly #endWait = (): void => {
    const isQuiet = this.#options.clock.monotonicMs() - this.#lastWriteAtMs > GATHER_MS / 2;
    if (isQuiet || this.#writeCount < GATHERED_WRITES_MIN) this.#activeCount = 0;
    this.#sendAll();
  };

  readonly #sendAll = (): void => {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#isDeferred = false;
    this.#writeCount = 0;
    this.#hasWaitingProducer = false;
    for (const send of this.#gathered.splice(0)) send();
  };
}
