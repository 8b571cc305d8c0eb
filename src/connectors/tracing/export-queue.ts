import { sleep, withTimeout } from "#async/sleep";
import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { Counter } from "#base/metric";
import { type Collector, CollectorThrottledError, PermanentExportError } from "./collector.ts";
import type { OtlpCodec } from "./otlp.ts";
import type { ExportQueueSettings } from "./settings.ts";
import type { Attributes, Span } from "./span.ts";

export interface ExportCounters {
  readonly exported: Counter;
  readonly dropped: Readonly<Record<"queueFull" | "refused", Counter>>;
}

export interface ExportQueueOptions extends ExportQueueSettings {
  readonly collector: Collector;
  readonly codec: OtlpCodec;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly counters: ExportCounters;
  /**
   * Called after each request with the reason why spans are not exported, or with undefined if they
   * are.
   */
  onOutcome(problem: string | undefined): void;
}

const QUEUE_BYTES_MAX = 64 * 1024 * 1024;
/**
 * Estimated size at which a batch is full. Collectors accept messages of 4 MiB by default, and one
 * character may need three bytes.
 */
const BATCH_BYTES_MAX = 1024 * 1024;
const RETRY_MS_MIN = 250;
const RETRY_MS_MAX = 5_000;
/** The longest pause that a collector can request. */
const PAUSE_MS_MAX = 15 * 60_000;
/** Maximum time that a stopping node waits for the collector. */
const FLUSH_MS = 5_000;

interface Batch {
  readonly spans: Span[];
  bytes: number;
}

/**
 * Sends spans in batches, one request at a time. Adding a span never blocks: while the collector is
 * unavailable the queue fills, and once it is full, new spans are dropped and counted.
 */
export class ExportQueue {
  readonly #options: ExportQueueOptions;
  /** The queued batches, oldest first, without the batch that is being sent. */
  readonly #batches: Batch[] = [];
  /** Number of spans that the collector has not accepted yet. */
  #spanCount = 0;
  #bytes = 0;
  #hasOverflowed = false;
  #timer: ScheduledCall | undefined;
  #isDueNow = false;
  #sending: Promise<void> | undefined;
  /** The current retry delay, which is zero unless the last request failed. */
  #retryMs = 0;
  /** The monotonic time at which the pause that the collector requested ends. */
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #phase: "open" | "closing" | "closed" = "open";

  constructor(options: ExportQueueOptions) {
    this.#options = options;
  }

  add(span: Span): void {
    const { spansMax, counters } = this.#options;
    const bytes = sizeOf(span);
    if (this.#spanCount >= spansMax || this.#bytes + bytes > QUEUE_BYTES_MAX) {
      this.#hasOverflowed = true;
      counters.dropped.queueFull.add();
      return;
    }
    let batch = this.#batches.at(-1);
    if (batch === undefined || this.#isFull(batch)) {
      batch = { spans: [], bytes: 0 };
      this.#batches.push(batch);
    }
    batch.spans.push(span);
    batch.bytes += bytes;
    this.#bytes += bytes;
    this.#spanCount++;
    this.#plan();
  }

  /**
   * Sends the remaining spans until a request fails or the timeout expires. Returns how many spans
   * are lost.
   */
  async close(): Promise<number> {
    const { scheduler, collector } = this.#options;
    this.#phase = "closing";
    this.#timer?.cancel();
    await withTimeout(scheduler, FLUSH_MS, this.#flush());
    this.#phase = "closed";
    collector.close();
    return this.#spanCount;
  }

  async #flush(): Promise<void> {
    await this.#sending;
    const pauseMs = this.#pauseLeftMs();
    if (pauseMs >= FLUSH_MS) return;
    if (pauseMs > 0) await sleep(this.#options.scheduler, pauseMs);
    if (this.#phase === "closed") return;
    do await this.#sendOldest();
    while (this.#batches.length > 0 && this.#retryMs === 0 && this.#phase === "closing");
  }

  #pauseLeftMs(): number {
    return Math.ceil(this.#pausedUntilMs - this.#options.clock.monotonicMs());
  }

  #isFull({ spans, bytes }: Batch): boolean {
    return spans.length >= this.#options.batchSpansMax || bytes >= BATCH_BYTES_MAX;
  }

  /**
   * Schedules the next request. Even a full batch is sent from a separate task, so that no call
   * waits while it is encoded.
   */
  #plan(): void {
    const [oldest] = this.#batches;
    if (oldest === undefined || this.#sending !== undefined || this.#phase !== "open") return;
    const isDueNow = this.#retryMs === 0 && this.#isFull(oldest);
    if (this.#timer !== undefined && isDueNow === this.#isDueNow) return;
    const { scheduler, delayMs } = this.#options;
    this.#isDueNow = isDueNow;
    this.#timer?.cancel();
    const waitMs = isDueNow ? 0 : Math.max(this.#retryMs || delayMs, this.#pauseLeftMs());
    this.#timer = scheduler.after(waitMs, () => {
      this.#timer = undefined;
      this.#sending = this.#sendOldest().then(() => {
        this.#sending = undefined;
        this.#plan();
      });
    });
  }

  async #sendOldest(): Promise<void> {
    const { collector, codec, clock, counters, onOutcome } = this.#options;
    const batch = this.#batches.shift();
    if (batch === undefined) return;
    const count = batch.spans.length;
    let refused = count;
    let problem: string | undefined;
    try {
      refused = Math.min(
        count,
        codec.countRejected(await collector.send(codec.encode(batch.spans))),
      );
      if (refused > 0) problem = `it has rejected ${refused} of ${count} spans`;
      else if (this.#hasOverflowed) problem = "it takes them too slowly, and the queue was full";
    } catch (error) {
      const { message, code } = error as NodeJS.ErrnoException;
      problem = message || code || "the connection has failed";
      if (!(error instanceof PermanentExportError)) {
        this.#batches.unshift(batch);
        this.#retryMs = Math.min(RETRY_MS_MAX, this.#retryMs * 2 || RETRY_MS_MIN);
        if (error instanceof CollectorThrottledError) {
          this.#pausedUntilMs = clock.monotonicMs() + Math.min(error.delayMs, PAUSE_MS_MAX);
        }
        onOutcome(problem);
        return;
      }
    }
    this.#retryMs = 0;
    this.#spanCount -= count;
    this.#bytes -= batch.bytes;
    if (this.#batches.length <= 1) this.#hasOverflowed = false;
    counters.exported.add(count - refused);
    counters.dropped.refused.add(refused);
    onOutcome(problem);
  }
}

/** Estimates the size of a span, in memory and in a request. */
function sizeOf({ name, traceState, attributes, events = [] }: Span): number {
  let bytes = 200 + name.length + traceState.length + attributesSize(attributes);
  for (const event of events) bytes += 100 + attributesSize(event.attributes);
  return bytes;
}

function attributesSize(attributes: Attributes): number {
  let bytes = 0;
  for (const value of Object.values(attributes)) {
    bytes += 50 + (typeof value === "string" ? value.length : 0);
  }
  return bytes;
}
