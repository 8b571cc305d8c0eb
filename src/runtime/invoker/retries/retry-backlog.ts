import type { Clock } from "#base/clock";
import type { ActiveInvocation } from "../active-invocation.ts";
import { type Deadline, type Deadlines, NOT_SCHEDULED } from "../deadlines.ts";
import type { ParkedRow, ParkedRows } from "./parked-rows.ts";
import { RetryWindow, WINDOW_CHECK_INTERVAL_MS } from "./retry-window.ts";

/**
 * Maximum by which a retry is delayed so that retries can share a timer. The extra delay is also at
 * most a 16th of the backoff.
 */
export const RETRY_ROUNDING_MS_MAX = 64;
/** The backlog yields to the event loop after processing this many due retries. */
const RETRIES_PER_TICK_MAX = 10_000;
/** At first, this many due retries may await a response at once. */
const DUE_WINDOW_MIN = 1_024;

export interface RetryBacklogOptions {
  readonly rows: ParkedRows<unknown>;
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  /**
   * Counts a due retry as failed without sending it, and returns the delay until the next. Returns
   * undefined if the retry must really be sent.
   */
  shareFailure(row: ParkedRow): number | undefined;
  /** Takes an invocation out of the table of parked rows, and starts its due retry. */
  retry(row: ParkedRow): ActiveInvocation;
}

/** Retries that are due at the same time. */
interface Batch extends Deadline {
  readonly list: ParkedRow;
}

/**
 * Schedules and paces the retries of the parked invocations of one service at one deployment. Due
 * retries stay in the table until earlier retries have got a slot, read their journal and been
 * taken by the deployment.
 */
export class RetryBacklog implements Deadline {
  readonly #parts: RetryBacklogOptions;
  readonly #batches = new Map<number, Batch>();
  readonly #due: ParkedRow;
  readonly #window = new RetryWindow(DUE_WINDOW_MIN);
  /** Number of rows. The owner maintains it, and closes the backlog when it reaches 0. */
  count = 0;

  // This object's entry in the invoker's timer heap. Only `Deadlines` writes these fields.
  dueMs = 0;
  heapIndex = NOT_SCHEDULED;

  constructor(parts: RetryBacklogOptions) {
    this.#parts = parts;
    this.#due = parts.rows.addList();
  }

  /**
   * Returns the list of parked invocations whose retries are due after this delay, and creates it
   * if needed. Due times are rounded up, so that retries share a list and its timer.
   */
  listAfter(delayMs: number): ParkedRow {
    const { rows, clock, deadlines } = this.#parts;
    let stepMs = RETRY_ROUNDING_MS_MAX;
    while (stepMs > 1 && stepMs * 16 > delayMs) stepMs /= 2;
    const nowMs = clock.monotonicMs();
    const dueMs = Math.ceil((nowMs + delayMs) / stepMs) * stepMs;
    const known = this.#batches.get(dueMs);
    if (known !== undefined) return known.list;
    const batch: Batch = {
      list: rows.addList(),
      dueMs,
      heapIndex: NOT_SCHEDULED,
      fire: () => this.#onDue(dueMs, batch),
    };
    this.#batches.set(dueMs, batch);
    deadlines.schedule(batch, dueMs - nowMs);
    return batch.list;
  }

  get firstDue(): ParkedRow | undefined {
    return this.#parts.rows.firstOf(this.#due);
  }

  /** Returns a parked invocation whose retry is not due yet, if there is one. */
  get firstEarly(): ParkedRow | undefined {
    for (const [dueMs, batch] of this.#batches) {
      const row = this.#parts.rows.firstOf(batch.list);
      if (row !== undefined) return row;
      this.#drop(dueMs, batch);
    }
    return undefined;
  }

  /** Processes the due retries in order. */
  fire(): void {
    const { rows, clock, deadlines } = this.#parts;
    for (let left = RETRIES_PER_TICK_MAX; this.count > 0; left--) {
      const row = this.firstDue;
      if (row === undefined) return;
      if (left === 0 || !this.#window.hasCapacity(clock.monotonicMs())) {
        deadlines.schedule(this, left === 0 ? 0 : WINDOW_CHECK_INTERVAL_MS);
        return;
      }
      const delayMs = this.#parts.shareFailure(row);
      if (delayMs === undefined) this.#window.add(this.#parts.retry(row));
      else rows.move(row, this.listAfter(delayMs));
    }
  }

  /** Frees the backlog's lists, which must be empty, and cancels its timers. */
  close(): void {
    for (const [dueMs, batch] of this.#batches) this.#drop(dueMs, batch);
    this.#parts.deadlines.cancel(this);
    this.#parts.rows.remove(this.#due);
  }

  #onDue(dueMs: number, batch: Batch): void {
    // Another deadline that fired at the same time may have emptied and dropped this batch.
    if (this.#batches.get(dueMs) !== batch) return;
    this.#parts.rows.moveAll(batch.list, this.#due);
    this.#drop(dueMs, batch);
    this.fire();
  }

  #drop(dueMs: number, batch: Batch): void {
    this.#batches.delete(dueMs);
    this.#parts.deadlines.cancel(batch);
    this.#parts.rows.remove(batch.list);
  }
}
