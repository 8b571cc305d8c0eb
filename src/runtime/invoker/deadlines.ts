import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import { Heap, NO_HEAP_INDEX } from "#base/heap";

/** An object with at most one deadline. Only `Deadlines` writes `dueMs` and `heapIndex`. */
export interface Deadline {
  /** The monotonic time at which the deadline is due. */
  dueMs: number;
  /** Index in the heap, or `NOT_SCHEDULED` if there is no deadline. */
  heapIndex: number;
  /** Called once when the deadline has passed; it is no longer scheduled then. */
  fire(): void;
}

/** `heapIndex` of a deadline that is not scheduled. */
export const NOT_SCHEDULED = NO_HEAP_INDEX;

class DeadlineHeap extends Heap<Deadline> {
  protected override isBefore(left: Deadline, right: Deadline): boolean {
    return left.dueMs < right.dueMs;
  }

  protected override onIndexChanged(item: Deadline, index: number): void {
    item.heapIndex = index;
  }
}

/**
 * Keeps all timers of the invoker in one heap, backed by a single platform timer.
 *
 * Changing a deadline costs O(log n). The platform timer is reset only when the earliest deadline
 * becomes earlier, since most deadlines are cancelled long before they are due.
 */
export class Deadlines {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #heap = new DeadlineHeap();
  #armed: { readonly dueMs: number; readonly call: ScheduledCall } | undefined;

  constructor(clock: Clock, scheduler: Scheduler) {
    this.#clock = clock;
    this.#scheduler = scheduler;
  }

  get size(): number {
    return this.#heap.size;
  }

  get nextMs(): number | undefined {
    return this.#heap.first?.dueMs;
  }

  /** Sets or moves a deadline. */
  schedule(item: Deadline, delayMs: number): void {
    item.dueMs = this.#clock.monotonicMs() + delayMs;
    if (item.heapIndex === NOT_SCHEDULED) this.#heap.add(item);
    else this.#heap.settle(item.heapIndex);
    this.#arm();
  }

  cancel(item: Deadline): void {
    if (item.heapIndex !== NOT_SCHEDULED) this.#heap.removeAt(item.heapIndex);
  }

  /** Stops the platform timer and drops all deadlines. */
  close(): void {
    this.#armed?.call.cancel();
    this.#armed = undefined;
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
    // Remove all due items first, since a callback may schedule an item for the current time again.
    const due: Deadline[] = [];
    for (let item = this.#heap.first; item !== undefined && item.dueMs <= nowMs;) {
      this.cancel(item);
      due.push(item);
      item = this.#heap.first;
    }
    for (const item of due) {
      // Skip an item that an earlier callback of this round has rescheduled.
      if (item.heapIndex === NOT_SCHEDULED) item.fire();
    }
    this.#arm();
  }
}
