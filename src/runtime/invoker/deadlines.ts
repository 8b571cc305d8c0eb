import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import { Heap, NO_PLACE } from "#base/heap";

/** Something with at most one deadline; `dueMs` and `heapIndex` belong to `Deadlines`. */
export interface Deadline {
  /** Monotonic milliseconds. */
  dueMs: number;
  /** Place in the heap; `NOT_SCHEDULED` when there is no deadline. */
  heapIndex: number;
  /** Called once when the deadline has passed; it is no longer scheduled then. */
  fire(): void;
}

/** `heapIndex` of a deadline that is not scheduled. */
export const NOT_SCHEDULED = NO_PLACE;

/** `heapIndex` of a deadline that waits in a batch. */
const IN_BATCH = -2;
/** Rough deadlines are rounded up to a multiple of this, if it adds at most a tenth to them. */
const ROUGH_MS = 50;
/** Fewer deadlines than this cost little, so all of them are exact. */
const MANY = 1_000;

/** Rough deadlines with the same time, which take one place in the heap together. */
interface Batch extends Deadline {
  readonly items: Set<Deadline>;
}

class DeadlineHeap extends Heap<Deadline> {
  protected override isBefore(left: Deadline, right: Deadline): boolean {
    return left.dueMs < right.dueMs;
  }

  protected override notePlace(item: Deadline, place: number): void {
    item.heapIndex = place;
  }
}

/**
 * All timers of the invoker in one heap, with a single timer of the platform behind it.
 *
 * Changing a deadline costs O(log n); a timer of the platform is set only when the earliest
 * deadline moves forward, since most deadlines are cancelled long before they are due.
 */
export class Deadlines {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #heap = new DeadlineHeap();
  readonly #batches = new Map<number, Batch>();
  #batchedCount = 0;
  #armed: { readonly dueMs: number; readonly call: ScheduledCall } | undefined;

  constructor(clock: Clock, scheduler: Scheduler) {
    this.#clock = clock;
    this.#scheduler = scheduler;
  }

  get size(): number {
    return this.#heap.size - this.#batches.size + this.#batchedCount;
  }

  get nextMs(): number | undefined {
    return this.#heap.first?.dueMs;
  }

  /** Sets or moves a deadline. */
  schedule(item: Deadline, delayMs: number): void {
    if (item.heapIndex === IN_BATCH) this.cancel(item);
    item.dueMs = this.#clock.monotonicMs() + delayMs;
    if (item.heapIndex === NOT_SCHEDULED) this.#heap.add(item);
    else this.#heap.settle(item.heapIndex);
    this.#arm();
  }

  /** Sets a deadline that may fire a little late. Many of these cost much less than exact ones. */
  scheduleRoughly(item: Deadline, delayMs: number): void {
    if (delayMs < 10 * ROUGH_MS || this.size < MANY) {
      this.schedule(item, delayMs);
      return;
    }
    this.cancel(item);
    item.dueMs = Math.ceil((this.#clock.monotonicMs() + delayMs) / ROUGH_MS) * ROUGH_MS;
    item.heapIndex = IN_BATCH;
    this.#batchedCount++;
    (this.#batches.get(item.dueMs) ?? this.#addBatch(item.dueMs)).items.add(item);
  }

  #addBatch(dueMs: number): Batch {
    const items = new Set<Deadline>();
    const fire = () => {
      for (const item of items) {
        this.cancel(item);
        item.fire();
      }
    };
    const batch = { dueMs, heapIndex: NOT_SCHEDULED, items, fire };
    this.#batches.set(dueMs, batch);
    this.#heap.add(batch);
    this.#arm();
    return batch;
  }

  cancel(item: Deadline): void {
    if (item.heapIndex === NOT_SCHEDULED) return;
    if (item.heapIndex !== IN_BATCH) {
      this.#heap.removeAt(item.heapIndex);
      return;
    }
    item.heapIndex = NOT_SCHEDULED;
    this.#batchedCount--;
    const batch = this.#batches.get(item.dueMs);
    if (batch?.items.delete(item) !== true || batch.items.size > 0) return;
    this.#batches.delete(item.dueMs);
    this.cancel(batch);
  }

  /** Stops the timer of the platform; nothing fires any more. */
  close(): void {
    this.#armed?.call.cancel();
    this.#armed = undefined;
    for (const { items } of this.#batches.values()) for (const item of items) this.cancel(item);
    this.#heap.clear();
  }

  #arm(): void {
    const earliest = this.#heap.first;
    if (earliest === undefined) return;
    if (this.#armed !== undefined) {
      if (this.#armed.dueMs <= earliest.dueMs) return;
      this.#armed.call.cancel();
    }
    const { dueMs } = earliest;
    const delayMs = Math.max(0, dueMs - this.#clock.monotonicMs());
    this.#armed = { dueMs, call: this.#scheduler.after(delayMs, () => this.#fireDue()) };
  }

  #fireDue(): void {
    this.#armed = undefined;
    const nowMs = this.#clock.monotonicMs();
    // What is due is taken out first: a callback may schedule again for now.
    const due: Deadline[] = [];
    for (let item = this.#heap.first; item !== undefined && item.dueMs <= nowMs; ) {
      this.cancel(item);
      due.push(item);
      item = this.#heap.first;
    }
    for (const item of due) {
      // An earlier callback of this round may have set a new deadline; then that one counts.
      if (item.heapIndex === NOT_SCHEDULED) item.fire();
    }
    this.#arm();
  }
}
