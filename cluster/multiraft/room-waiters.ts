/** A group whose proposal was refused for lack of capacity. */
export interface RoomWaiter {
  /** True if the refused proposal would be accepted now. */
  readonly isRoomFree: boolean;
  /** Called when capacity is available. The group then proposes as much as is accepted. */
  useRoom(): void;
}

/**
 * The groups that wait for capacity in a node's log, in the order in which they were refused. A
 * group that was served and is refused again goes to the back.
 */
export class RoomWaiters {
  readonly #defer: (run: () => void) => void;
  readonly #waiting = new Set<RoomWaiter>();
  #isOffering = false;

  /** @param defer runs a function in the next turn of the event loop */
  constructor(defer: (run: () => void) => void) {
    this.#defer = defer;
  }

  add(waiter: RoomWaiter): void {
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
        if (!waiter.isRoomFree) continue;
        // Remove the waiter before it proposes, so that it goes to the back if it is refused again.
        this.#waiting.delete(waiter);
        waiter.useRoom();
      }
    });
  }
}
