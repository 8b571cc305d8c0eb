import { cpus } from "node:os";

const SLOTS_MIN = 2;
/** Files that wait now may all work later, so their number stays small. */
export const SLOTS_MAX = 6;
const LOOK_MS = 1_000;
/** In cores. A slot is added above the first bound, and removed below the second. */
const SPARE_TO_GROW = 0.12;
const SPARE_TO_SHRINK = 0.03;

/**
 * Decides how many integration files run at once. Some files keep two cores busy and others wait
 * for timers, so any fixed number leaves cores idle at one time and overloads them at another.
 */
export class FileSlots {
  readonly #running = new Set<object>();
  readonly #waiting = new Map<object, () => void>();
  #count = SLOTS_MIN;
  #lastLook = readTimes();

  constructor() {
    setInterval(() => this.#adapt(), LOOK_MS).unref();
  }

  /** Calls `start` when the worker has a slot. Workers get them in the order in which they ask. */
  take(worker: object, start: () => void): void {
    this.#waiting.set(worker, start);
    this.#fill();
  }

  /** Frees the worker's slot, or its place in the queue. */
  release(worker: object): void {
    this.#waiting.delete(worker);
    this.#running.delete(worker);
    this.#fill();
  }

  #fill(): void {
    for (const [worker, start] of this.#waiting) {
      if (this.#running.size >= this.#count) return;
      this.#waiting.delete(worker);
      this.#running.add(worker);
      start();
    }
  }

  #adapt(): void {
    const [before, now] = [this.#lastLook, readTimes()];
    this.#lastLook = now;
    const spareCores = (now.spareMs - before.spareMs) / (now.atMs - before.atMs);
    if (spareCores > SPARE_TO_GROW) this.#count = Math.min(SLOTS_MAX, this.#count + 1);
    if (spareCores < SPARE_TO_SHRINK) this.#count = Math.max(SLOTS_MIN, this.#count - 1);
    this.#fill();
  }
}

function readTimes(): { readonly atMs: number; readonly spareMs: number } {
  const spareMs = cpus().reduce((sum, { times }) => sum + times.idle, 0);
  return { atMs: performance.now(), spareMs };
}
