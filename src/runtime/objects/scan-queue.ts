import { Semaphore } from "#async/semaphore";
import type { Clock } from "#base/clock";

/** Scans that run on a node at a time. */
const SCANS_MAX = 2;
/** How long a scan may wait for others of its range. Its caller has probably left by then. */
const WAIT_MS_MAX = 10_000;

/** Gives scans of state their turns. Ranges take turns, so that no tenant keeps another waiting. */
export class ScanQueue {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #running = new Semaphore(SCANS_MAX);
  readonly #ranges = new Map<string, { readonly turn: Semaphore; count: number }>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Resolves with `late`, and does not scan, if the scans of the range before it took too long. */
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
