/**
 * Counts the calls that wait for the lock of an object, without loading a long queue into memory.
 */
import type { Clock } from "#base/clock";
import type { InspectedPartition } from "#runtime/partition/index";

/** The sequence numbers of the calls that wait for an object's lock, in ascending order. */
export type KeyQueue = Float64Array;

export const EMPTY_KEY_QUEUE: KeyQueue = new Float64Array(0);
/**
 * Lock queues up to this length are read from the store's memory, which holds them anyway. Longer
 * queues are counted on disk.
 */
const SHORT_MAX = 1_000;
const COUNTED_MAX = 1_000_000;
/**
 * A long lock queue is cached for this many milliseconds per waiting call. That is about 30 times
 * the 3 µs that counting one call takes.
 */
const KEPT_MS_EACH = 0.1;
const KEPT_MS_MAX = 30_000;
const KEPT_MAX = 16;

interface Kept {
  readonly queue: Promise<KeyQueue>;
  untilMs: number;
}

/**
 * Reads the queues of calls that wait for object locks. It caches long queues briefly, since a list
 * needs the queue for each of its rows.
 */
export class KeyQueueCache {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #kept = new Map<string, Kept>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  async read(partition: InspectedPartition, instance: string): Promise<KeyQueue> {
    const nowMs = this.#clock.monotonicMs();
    for (const [name, { untilMs }] of this.#kept) if (untilMs < nowMs) this.#kept.delete(name);
    if (!this.#kept.has(instance)) {
      const front = await partition.read((state) => state.objects.inbox(instance, SHORT_MAX + 1));
      if (front.size <= SHORT_MAX) return Float64Array.from(front.keys());
    }
    return this.#kept.get(instance)?.queue ?? this.#count(partition, instance);
  }

  async #count(partition: InspectedPartition, instance: string): Promise<KeyQueue> {
    const kept = { queue: readFromDisk(partition, instance), untilMs: Number.POSITIVE_INFINITY };
    if (this.#kept.size >= KEPT_MAX) this.#kept.clear();
    this.#kept.set(instance, kept);
    let length = 0;
    try {
      ({ length } = await kept.queue);
      return kept.queue;
    } finally {
      kept.untilMs = this.#clock.monotonicMs() + Math.min(KEPT_MS_MAX, length * KEPT_MS_EACH);
    }
  }
}

async function readFromDisk(partition: InspectedPartition, instance: string): Promise<KeyQueue> {
  const sequences: number[] = [];
  for await (const { sequence } of (await partition.tables()).inbox(instance)) {
    if (sequences.push(sequence) === COUNTED_MAX) break;
  }
  return Float64Array.from(sequences);
}

/** Returns the position of a sequence number in the queue, starting at 1. */
export function positionInKeyQueue(queue: KeyQueue, sequence: number): number {
  let [low, high] = [0, queue.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((queue[middle] as number) < sequence) low = middle + 1;
    else high = middle;
  }
  return low + 1;
}
