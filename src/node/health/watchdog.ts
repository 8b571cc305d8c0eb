import { channel } from "node:diagnostics_channel";
import type { NamedQueue, WatchedQueue } from "#base/watched-queue";
import type { Conditions } from "#core/conditions/condition-table";
import type { Metrics } from "#platform/telemetry/index";

/** The channel on which tests hear of each lost wake-up. The message is the queue's name. */
export const LOST_WAKE_UP_CHANNEL = channel("stet:lost-wake-up");

export interface WatchdogOptions {
  /** Returns the queues that the node has now. */
  queues(): Iterable<NamedQueue>;
  readonly conditions: Conditions;
  readonly metrics: Pick<Metrics, "node">;
}

/**
 * The last defence against lost wake-ups. It wakes a queue whose work waits although its resource
 * is free, and reports that as a defect. The node calls `check` every second.
 */
export class QueueWatchdog {
  readonly #options: WatchdogOptions;
  /** A queue is woken only at its second check, so that a passing state does not count. */
  #suspects = new Set<WatchedQueue>();

  constructor(options: WatchdogOptions) {
    this.#options = options;
  }

  check(): void {
    const earlier = this.#suspects;
    this.#suspects = new Set();
    for (const [name, queue] of this.#options.queues()) {
      if (!queue.hasLostWakeUp) continue;
      if (earlier.has(queue)) this.#wake(name, queue);
      else this.#suspects.add(queue);
    }
  }

  #wake(name: string, queue: WatchedQueue): void {
    const { conditions, metrics } = this.#options;
    metrics.node.lostWakeUps.with(name).add();
    conditions.report("LOST_WAKE_UP", { detail: `queue ${name}` });
    LOST_WAKE_UP_CHANNEL.publish(name);
    queue.wake();
  }
}
