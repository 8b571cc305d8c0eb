import { Semaphore } from "#async/semaphore";
import type { Clock } from "#base/clock";

/** Maximum of concurrent scans on a node. */
const SCANS_MAX = 2;
/**
 * Longest time that a scan waits for earlier scans of the same key range. Its caller has probably
 * timed out by then.
 */
const WAIT_MS_MAX = 10_000;

/**
 * Limits the concurrent scans of object state on a node. Scans of the same key range run one at a
 * time, so no tenant can starve another.
 */
export class ScanQueue {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #running = new Semaphore(SCANS_MAX);
  readonly #ranges = new Map<string, { readonly turn: Semaphore; count: number }>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Runs a scan. Resolves with `late` instead if earlier scans of the same range took too long. */
  async run<T>(name: string, scan: () => Promise<T>): Promise<T | "late"> {
    const range = this.#ranges.get(name) ?? { turn: new Semaphore(), count: 0 };
    this.#ranges.set(name, range);
    range.count++;
    const endMs = this.#clock.monotonicMs() + WAIT_MS_MAX;
    try {
      return await range.turn.run<T | "late">(() =>
        this.#clock.monotonicMs() > endMs ? "late" : this.#running.run(scan),
      );
    } finally {
      if (--range.count === 0) this.#ranges.delete(name);
    }
  }
}
