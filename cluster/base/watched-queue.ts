/**
 * A queue whose work waits for a resource, such as log space, memory or a slot, and is woken when
 * that becomes free. Steady load hides a missing wake-up, so the node's watchdog checks for one.
 */
export interface WatchedQueue {
  /** True if work waits although its resource is free, and no wake-up is scheduled. */
  readonly hasLostWakeUp: boolean;
  /** Starts the work that can go on. */
  wake(): void;
}

/** A watched queue, with the name that metrics and health give it. */
export type NamedQueue = readonly [name: string, queue: WatchedQueue];
