/** A group whose proposal was refused for lack of capacity. */
export interface CapacityWaiter {
  /** True if the refused proposal would be accepted now. */
  readonly isCapacityFree: boolean;
  /** Called when capacity is available. The group then proposes as much as is accepted. */
  useCapacity(): void;
}

/**
 * The groups that wait for capacity in a node's log, in the order in which they were refused. A
 * group that was served and is refused again goes to the back.
 */
export class CapacityWaiters {
  readonly #defer: (run: () => void) => void;
  readonly #waiting = new Set<CapacityWaiter>();
  #isOffering = false;

  /** @param defer runs a function in the next turn of the event loop */
  constructor(defer: (run: () => void) => void) {
    this.#defer = defer;
  }

  /** True while the notification of the waiters is scheduled. */
  get isOffering(): boolean {
    return this.#isOffering;
  }

  add(waiter: CapacityWaiter): void {
    this.#waiting.add(waiter);
  }

  /**
   * Signals that capacity may have become free. Waiters are notified in the next turn of the event
   * loop.
   */
  offer(): void {
    if (this.#waiting.size === 0 || this.#isOffering) return;
    this.#isOffering = true;
    this.#defer(() => {
      this.#isOffering = false;
      for (const waiter of [...this.#waiting]) {
        if (!waiter.isCapacityFree) continue;
        // Remove the waiter before it proposes, so that it goes to the back if it is refused again.
        this.#waiting.delete(waiter);
        waiter.useCapacity();
      }
    });
  }
}
